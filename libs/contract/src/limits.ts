/**
 * The default limits on the sizes and counts of requests, records and result pages. When a limit is
 * exceeded, the error message includes the limit's name.
 */
export const DEFAULT_API_LIMITS = {
  requestBytesMax: 256 * 1024,
  recordBytesMax: 64 * 1024,
  keyBytesMax: 512,
  labelsMax: 64,
  labelBytesMax: 256,
  inFlightPerPartitionMax: 8_192,
  inFlightPerNodeMax: 16_384,
  /** Steps of a batch or transaction in one partition. */
  batchCommandsMax: 1_000,
  /** Steps of any other batch or transaction. Its error also names the limit `batchCommandsMax`. */
  shortBatchCommandsMax: 128,
  /** Maximum number of requests that a client may batch into one message to a partition leader. */
  listRequestsMax: 128,
  listReplyBytesMax: 512 * 1024,
  pageItemsMax: 1_000,
  pageBytesMax: 512 * 1024,
  deduplicationWindowMs: 24 * 3_600_000,
} as const;

/** A node pauses a watch while this many of its messages or bytes are not acknowledged. */
export const WATCH_WINDOW = { messagesMax: 256, bytesMax: 256 * 1024 };
