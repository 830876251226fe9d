import { createHash } from 'node:crypto';

/**
 * Derives a deterministic command id from a string: a version 8 UUID of its SHA-256 hash. For
 * random ids, use `uuidV7` from the client library.
 */
export function deriveCommandId(text: string): string {
  const bytes = createHash('sha256').update(text).digest().subarray(0, 16);
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x80;
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  const hex = bytes.toString('hex');
  const parts = [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20)];
  return [...parts, hex.slice(20)].join('-');
}
