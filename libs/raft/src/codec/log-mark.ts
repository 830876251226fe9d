import { u32At, u48At } from './byte-reader.js';

/**
 * Size of a log mark, which identifies how far a log has been written. It holds a u32 id of the
 * period since the log was opened (`life`), a u48 batch number and a seal. Peers store a node's
 * latest mark and echo it back, so that the node can detect a rolled-back disk.
 */
export const MARK_BYTES = 18;
export const MARK_AT = { life: 0, batch: 4, seal: 10 } as const;

/** Returns a four-byte id for a log mark, taken from its seal. */
export const markId = (mark: Uint8Array): number => u32At(mark, MARK_AT.seal);

/**
 * Returns true if a received mark precedes the stored one and the log was not reopened between
 * them, which happens when a frame arrives late.
 */
export const isOlderMark = (heard: Uint8Array, kept: Uint8Array): boolean =>
  u32At(heard, MARK_AT.life) === u32At(kept, MARK_AT.life) &&
  u48At(heard, MARK_AT.batch) < u48At(kept, MARK_AT.batch);
