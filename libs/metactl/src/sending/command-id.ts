import { hash } from 'node:crypto';

/**
 * Derives a deterministic command id from a string: a version 8 UUID of its SHA-256 hash. For
 * random ids, use `uuidV7` from the client library.
 */
export function deriveCommandId(text: string): string {
  const hex = hash('sha256', text);
  const variant = '89ab'.charAt(parseInt(hex.charAt(16), 16) % 4);
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-8${hex.slice(13, 16)}-${variant}${hex.slice(17, 20)}-${hex.slice(20, 32)}`;
}
