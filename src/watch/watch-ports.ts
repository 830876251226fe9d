import type { LocalRecords } from './local-records.js';

/** Where records lie on this node, as watches see it. */
export type WatchedPartitions = Pick<
  LocalRecords,
  'incarnation' | 'partitions' | 'partitionOf' | 'onChange'
>;
export type WatchedRecords = Pick<LocalRecords, 'capture' | 'bodyText'>;

/** Where one watcher's messages go: an inbox, or an HTTP response. */
export interface WatchSink {
  /**
   * Sends one message. With `mark`, the consumer's answer to this message must come back as
   * `answered(mark)`: everything up to it has then been taken.
   */
  send(message: Uint8Array, mark: number | null): void;
  /** The last message was sent. */
  close(): void;
}
