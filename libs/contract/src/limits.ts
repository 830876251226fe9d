/** The default size and count limits. The error for an exceeded limit names the limit. */
export const LIMITS = {
  requestBytesMax: 256 * 1024,
  recordBytesMax: 64 * 1024,
  keyBytesMax: 512,
  labelsMax: 64,
  labelBytesMax: 256,
  inFlightPerPartitionMax: 8_192,
  inFlightPerNodeMax: 16_384,
  batchCommandsMax: 128,
  /** Maximum number of requests in one message to a leader. The next limit bounds the reply. */
  listRequestsMax: 128,
  listReplyBytesMax: 512 * 1024,
  pageItemsMax: 1_000,
  pageBytesMax: 512 * 1024,
  deduplicationWindowMs: 24 * 3_600_000,
} as const;
