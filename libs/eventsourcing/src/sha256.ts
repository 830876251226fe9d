import { createHash } from 'node:crypto';

/** Returns the SHA-256 of a text in hexadecimal. Unlike `hashContent`, it resists chosen collisions. */
export const sha256Hex = (text: string): string => createHash('sha256').update(text).digest('hex');
