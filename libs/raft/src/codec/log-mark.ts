import { u32At, u48At } from './byte-reader.js';

/**
 * Size of a log mark, which identifies how far a log has been written. It holds a u32 id of the
 * period since the log was opened (`life`), a u48 batch number and a seal. Peers store a node's
 * latest mark and echo it back, so that the node can detect a rolled-back disk.
 */
export const LOG_MARK_BYTES = 18;
export const LOG_MARK_OFFSETS = { life: 0, batch: 4, seal: 10 } as const;

/** Returns a four-byte id for a log mark, taken from its seal. */
export const markId = (mark: Uint8Array): number => u32At(mark, LOG_MARK_OFFSETS.seal);

/**
 * Returns true if a received mark precedes the stored one and the log was not reopened between
 * them, which happens when a frame arrives late.
 */
export const isOlderMark = (heard: Uint8Array, kept: Uint8Array): boolean =>
  u32At(heard, LOG_MARK_OFFSETS.life) === u32At(kept, LOG_MARK_OFFSETS.life) &&
  u48At(heard, LOG_MARK_OFFSETS.batch) < u48At(kept, LOG_MARK_OFFSETS.batch);
