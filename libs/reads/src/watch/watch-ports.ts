import type { RequestBody } from '@metad/contract/requests';
import type { Clock, PartitionId } from '@metad/foundation';
import type { IncarnationOrder, ReaderPorts, RememberedErasures } from '@metad/state-machine';
import type { ClusterDirectory, ClusterKinds } from '../cluster-ports.js';
import type {
  AllPartitionsEntrySource,
  PartitionImage,
  RecordScope,
  RetentionHorizon,
} from '../entries/event-source.js';
import type { LocalRecordReader } from './local-record-reader.js';
import type { ConnectionWindow } from './session/connection-window.js';
import type { SnapshotBarrier } from './snapshot-barrier.js';
import type { InboxPolicy } from './watch-request.js';

/** The information about the cluster's partitions that watches need. */
export type WatchPartitionStatusSource = Pick<
  LocalRecordReader,
  'incarnation' | 'partitions' | 'partitionsOf' | 'onChange' | 'kindsGeneration'
>;
export type WatchRecordSource = Pick<
  LocalRecordReader,
  'bodyText' | 'matchingBodyText' | 'encodeEventRecord' | 'describeDefaults'
>;

export type BaseImage = Pick<PartitionImage, 'index' | 'time' | 'records' | 'close'>;

/** Supplies the entries and the records of every partition. A null `namespace` or `kind` selects all. */
export interface WatchedLog extends AllPartitionsEntrySource {
  /** Returns a partition's current records, which later changes do not affect. */
  currentRecords(
    partition: PartitionId,
    namespace: string | null,
    kind: RecordScope['kind'],
  ): Promise<Pick<PartitionImage, 'index' | 'records' | 'unparsedRecords'>>;
  /** Returns the records at a partition's base, or null if its log has every entry. */
  atOldestSnapshot(partition: PartitionId, scope: RecordScope): Promise<BaseImage | null>;
  /** Returns null unless the partition is local. */
  countRecords(
    partition: PartitionId,
    namespace: string | null,
    kind: string | null,
  ): number | null;
}

/** The ports of named readers that `WatchEngine` itself implements. */
export type WatchReaderPort = 'countWatches' | 'fetchHeads' | 'readPosition';

/** What watches need from a node or from `MemoryMetad`. */
export interface WatchPorts {
  readonly node: string;
  /** If false, no heartbeats are sent, no reply is delayed, and the owner must send the progress messages. */
  readonly usesTimers: boolean;
  readonly directory: ClusterDirectory;
  readonly kinds: {
    readonly known: ClusterKinds;
    /** Repeats `work` if it has failed because this node has not learned of a kind yet. */
    withRefresh<Result>(work: () => Promise<Result>): Promise<Result>;
  };
  readonly source: WatchedLog & { horizon(partition: PartitionId): RetentionHorizon };
  readonly incarnationOrder: IncarnationOrder;
  readonly snapshotBarrier: Pick<SnapshotBarrier, 'wait' | 'findUnavailable'>;
  readonly readerPorts: Omit<ReaderPorts, WatchReaderPort>;
  readonly connection: InboxConnection;
  readonly inboxOptions: InboxOptions;
  readonly inboxes: InboxPolicy;
  readonly slots: WatchSlots;
  readonly clock: Clock;
  readonly logger: ErrorLogger;
  /** Returns the erasures that a replica of the partition remembers. */
  readRemembered(partition: PartitionId): Promise<RememberedErasures>;
}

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

interface InboxMessage {
  readonly subject: string;
  readonly data: Uint8Array;
  readonly headers?: { readonly code: number } | undefined;
}

/** The part of a connection to the broker that the delivery uses. */
export interface InboxConnection {
  publish(subject: string, payload: Uint8Array | string, options?: { reply: string }): void;
  subscribe(
    subject: string,
    options: { callback: (error: Error | null, message: InboxMessage) => void },
  ): { unsubscribe(): void };
  status(): AsyncIterable<{ readonly type: string }>;
  isClosed(): boolean;
  isDraining?(): boolean;
}

export interface InboxOptions {
  /** The prefix of the cluster's subjects. */
  readonly subjectPrefix: string;
  /** The prefix of the subjects on which this node alone receives acknowledgements. */
  readonly answerPrefix: string;
  payloadBytesMax(): number;
}

/** A request on a watch subject. */
export interface IncomingWatchRequest {
  /** The namespace in the subject, and the kind if there is one. */
  readonly names: readonly string[];
  readonly replySubject: string;
  read(): RequestBody;
  rejectRepeatedNames(): void;
}

/** The slots of a resource that the namespaces share. */
export interface NamespaceSlots {
  /** Throws OVERLOADED if no slot is free. */
  take(namespace: string): void;
  /** Calls `granted` once it has taken a slot. Returns a function that cancels the wait. */
  ask(namespace: string, granted: () => void): () => void;
  release(namespace: string, count?: number, wasRefused?: boolean): void;
  /** Returns true if a waiting request would get a slot that the namespace releases. */
  isWanted(namespace: string): boolean;
}

export type WatchSlots = Readonly<Record<'watches' | 'snapshots' | 'replays', NamespaceSlots>>;

export interface ErrorLogger {
  error(fields: { readonly err: unknown; readonly partition?: number }, message: string): void;
}
