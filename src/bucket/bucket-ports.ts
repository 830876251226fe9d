import type { Clock } from '@metad/foundation';
import type { DeclaredBuckets } from '@metad/state-machine';
import type { BucketFeed } from './bucket-feed.js';

export interface StreamState {
  /** The creation time, which tells a stream from an earlier one of the same name. */
  readonly created: string;
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly messages: number;
  readonly replicas: number;
}

export interface Mirror {
  readonly name: string;
  /** Is 0 if the node cannot inspect the mirror. */
  readonly lastSequence: number;
}

export interface StreamEntry {
  readonly key: string;
  readonly revision: number;
  /** Null for a delete marker. */
  readonly value: string | null;
  /** When the entry was stored, in milliseconds since the epoch. */
  readonly storedAt: number;
}

/** The stream behind one bucket. Every method throws `BucketError`. */
export interface BucketStream {
  readonly bucket: string;
  /** Returns null if the stream does not exist. Throws if its settings do not suit a writer. */
  inspect(): Promise<StreamState | null>;
  create(replicas: number): Promise<StreamState>;
  /** Removes the entries below `sequence`, and makes it the next revision if it is still unused. */
  startAt(sequence: number): Promise<void>;
  /** Lists the mirrors in the same account and domain that may follow a jump one sequence at a time. */
  findSteppingMirrors(): Promise<Mirror[]>;
  /** Reads all entries in the order of their revisions, at least as far as `state` reaches. */
  read(state: StreamState): AsyncIterable<StreamEntry>;
  /** Asks the stream's leader for the entry of a key. */
  get(key: string): Promise<StreamEntry | null>;
  /**
   * Writes a value or a delete marker if the key has `expectedRevision`, which is 0 for a key without
   * an entry. Returns the new revision. Throws `ValueRejected` if the stream has no room for the value.
   */
  put(key: string, value: string | null, expectedRevision: number): Promise<number>;
  /** Returns false if purging a key could damage this stream. */
  canPurgeKeys(state: StreamState): boolean;
  /** Removes a key's entry unless it is newer than `revision`. Returns true if it was removed. */
  purge(key: string, revision: number): Promise<boolean>;
  /** Throws unless the broker lets this node call `put`. Changes no key. */
  checkWriteAccess(): Promise<void>;
  /** Throws unless the broker lets this node call `read`. */
  checkReadAccess(): Promise<void>;
}

/** What a writer or a comparison needs for one bucket. */
export interface BucketPorts {
  readonly clock: Clock;
  /** The cluster's current incarnation. */
  readonly incarnation: string;
  declaredBuckets(): DeclaredBuckets;
  openStream(bucket: string): Promise<BucketStream>;
  /** Opens a feed that begins with every write that was acknowledged before the call. */
  openFeed(): Promise<BucketFeed>;
  isMemoryFull(): boolean;
  /** Returns the number of log entries that the node has applied, whose growth shows its load. */
  appliedCount(): number;
}

export const defaultWriterSettings = {
  /** The pause between a confirmation and the request for the next one. */
  confirmationMs: 1_000,
  /** A delete marker is purged at this age. */
  markerMs: 24 * 3_600_000,
  /** The interval of the writer's own comparison. */
  verificationMs: 3_600_000,
  /** The delay before a new pass, which doubles while passes keep failing. */
  retryMsMin: 100,
  retryMsMax: 10_000,
  /** The limit for the keys of a bucket, including delete markers. */
  keysMax: 2_000_000,
};

export type WriterSettings = Readonly<typeof defaultWriterSettings>;
