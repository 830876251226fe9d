import type { LocalRecordReader } from './local-record-reader.js';
import type { ConnectionWindow } from './session/connection-window.js';

/** The information about the cluster's partitions that watches need. */
export type WatchPartitionStatusSource = Pick<
  LocalRecordReader,
  'incarnation' | 'partitions' | 'partitionsOf' | 'onChange' | 'kindsGeneration'
>;
export type WatchRecordSource = Pick<
  LocalRecordReader,
  | 'capture'
  | 'captureBase'
  | 'countRecords'
  | 'bodyText'
  | 'matchingBodyText'
  | 'encodeEventRecord'
  | 'describeDefaults'
>;

/** The destination of one watcher's messages: a NATS inbox or an HTTP response. */
export interface WatchSink {
  /** The size limit of a `snapshot-batch` message. Absent unless the client has asked for batches. */
  readonly batchBytesMax?: number;
  /** The same for a `change-batch` message. */
  readonly changeBatchBytesMax?: number;
  /** The window that the watch shares with the other watches of its client's connection, if that is known. */
  readonly connectionWindow?: ConnectionWindow;
  /**
   * Sends one message to the watch's client. A non-null `mark` is a sequence number that requests
   * an acknowledgement. When the client acknowledges, the implementation must call
   * `Watcher.answered(mark)`, which also acknowledges all earlier messages.
   */
  send(message: Uint8Array, mark: number | null): void;
  /** Closes the destination after the watch's last message has been sent. */
  close(): void;
}
