/**
 * Answers watches and queries. A node and `MemoryMetad` both run this code, each behind its own ports.
 *
 * Invariants of watches:
 * - A watch receives each partition's matching events in log order, without gaps or duplicates, or
 *   it ends with a `reset` message.
 * - The changes of an erased target are omitted, except for a deletion without values.
 * - No messages are queued for a slow watcher. It falls behind and later reads from the log, so it
 *   never delays other watchers.
 * - The watches of one client connection share a window, so a frozen client cannot fill the broker.
 */
export type { ClusterDirectory, ClusterKinds } from './cluster-ports.js';
export {
  selectorsMax,
  coversSelection,
  mergeSelectors,
  selectChanges,
  withoutChanges,
  type ChangeSelection,
} from './entries/change-selection.js';
export {
  cachedReplaysMax,
  LOG_READER_TYPES,
  isExemptFromHorizon,
  PositionCompacted,
  partitionUnavailableError,
  type LogReaderType,
  type LogReader,
  type RecordScope,
  type RetentionHorizon,
  type PartitionImage,
  type AppliedLogEntrySource,
  type AllPartitionsEntrySource,
} from './entries/event-source.js';
export { horizonDetails } from './entries/horizon-details.js';
export { InMemoryRecordLookup } from './query/in-memory-record-lookup.js';
export { PageBuilder } from './query/page-builder.js';
export type {
  QueryAnswer,
  RecordLookup,
  ReplicaProgress,
  MemoryFreshness,
  RemoteLookups,
  ListedPartitions,
  TableQueries,
} from './query/query-ports.js';
export { QueryService } from './query/query-service.js';
export { WatchHub } from './watch/channel/watch-hub.js';
export { connectionTokenOf, ConnectionWindows } from './watch/connection-windows.js';
export { EncodedChange } from './watch/encoded-change.js';
export { ErasureTracker } from './watch/erasure-tracker.js';
export { InboxDelivery } from './watch/inbox-delivery.js';
export { LocalRecordReader } from './watch/local-record-reader.js';
export { PartitionProber } from './watch/partition-prober.js';
export { connectionBytesMax, ConnectionWindow } from './watch/session/connection-window.js';
export {
  defaultWatchSessionLimits,
  WatchSessions,
  type WatchSessionLimits,
} from './watch/session/watch-sessions.js';
export { Watcher } from './watch/session/watcher.js';
export { SnapshotBarrier } from './watch/snapshot-barrier.js';
export { WatchConfirmer } from './watch/watch-confirmer.js';
export { WatchEngine } from './watch/watch-engine.js';
export { WatchMessageEncoder } from './watch/watch-message-encoder.js';
export type {
  WatchPartitionStatusSource,
  WatchRecordSource,
  BaseImage,
  WatchedLog,
  WatchReaderPort,
  WatchPorts,
  WatchSink,
  InboxConnection,
  InboxOptions,
  NamespaceSlots,
} from './watch/watch-ports.js';
export {
  parseWatchStart,
  watchStartIndex,
  type WatchStartPosition,
} from './watch/watch-request.js';
export { WatchService, type WatchServicePorts } from './watch/watch-service.js';
