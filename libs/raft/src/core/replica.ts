import type { LogIndex, NodeName, Term } from '@metad/foundation';
import type { ConfChange, ConfState } from './entry.js';
import type { Message } from './message.js';
import type { HardState, Ready, Role, StoredLog } from './ready.js';
import type { MessageRejectionReason } from './state/validate-message.js';

/**
 * Settings of one Raft replica. Timeouts are counted in ticks, and the caller of `tick()` decides
 * how long a tick lasts.
 */
export interface ReplicaOptions {
  readonly self: NodeName;
  readonly log: StoredLog;
  readonly hardState: HardState;
  /** The configuration in the latest snapshot. Later changes are read from the log. */
  readonly conf: ConfState;
  /**
   * The last log index that the state machine has applied when the replica is created. After a
   * restart from a snapshot, this is the snapshot's index.
   */
  readonly applied: LogIndex;
  readonly electionTimeoutTicks: number;
  readonly heartbeatTicks: number;
  /** Seed for randomizing election timeouts, which is the core's only source of randomness. */
  readonly seed: number;
  readonly appendBytesMax: number;
  readonly inflightAppendsMax: number;
  readonly inflightBytesMax: number;
  readonly uncommittedBytesMax: number;
  /** Maximum total size of the committed entries that one `Ready` delivers for applying. */
  readonly committedBytesMax: number;
}

/** The result of a proposal. Accepted entries have consecutive indexes starting at `index`. */
export type ProposeResult =
  | { readonly accepted: true; readonly index: LogIndex; readonly term: Term }
  | {
      readonly accepted: false;
      readonly reason:
        | 'notLeader'
        | 'transferring'
        | 'uncommittedFull'
        | 'removed'
        | 'confInFlight'
        | 'invalidConf';
    };

export interface Progress {
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly match: LogIndex;
  readonly next: LogIndex;
  /** True if the peer responded within the last two election timeouts. */
  readonly recentActive: boolean;
  readonly learner: boolean;
}

/** Index and term of a log's last entry, by which elections compare logs (thesis §3.6.1). */
export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

export interface ReplicaStatus {
  readonly self: NodeName;
  readonly role: Role;
  readonly term: Term;
  readonly vote: NodeName | null;
  readonly leader: NodeName | null;
  readonly commit: LogIndex;
  readonly applied: LogIndex;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** The configuration at the applied index, which a snapshot taken now must include. */
  readonly conf: ConfState;
  /**
   * The index of the log entry that created the configuration `conf`. If a snapshot has replaced
   * that entry, this is the snapshot's index.
   */
  readonly confIndex: LogIndex;
  /** The configuration in effect: the latest in the log, committed or not (thesis §4.1). */
  readonly confInForce: ConfState;
  readonly confInForceIndex: LogIndex;
  readonly transferTarget: NodeName | null;
  /** Replication progress of each member, sorted by name. Empty unless this replica leads. */
  readonly progress: ReadonlyMap<NodeName, Progress>;
}

/**
 * One Raft replica of one partition. It is synchronous and deterministic, and performs no I/O. Its
 * methods change its state, and `takeReady()` returns the resulting work.
 */
export interface Replica {
  /** Advances time by one tick. Returns false if the tick produced no work for a Ready. */
  tick(): boolean;
  /** Processes a message from a peer. Returns null, or the reason why it was rejected. */
  step(message: Message): MessageRejectionReason | null;
  /** Proposes opaque commands as consecutive entries: all are accepted, or none. */
  propose(datas: readonly Uint8Array[]): ProposeResult;
  proposeConfChange(change: ConfChange): ProposeResult;
  /**
   * Starts a ReadIndex request. A later Ready holds a `ReadState` with the same context, whose
   * index is 0 if the read was rejected.
   */
  readIndex(context: number): void;
  transferLeadership(to: NodeName): void;
  /**
   * Starts a pre-vote immediately, when the driver knows that the leader is down. The other
   * replicas must call `forgetLeader()`, or they ignore vote requests for an election timeout.
   */
  campaign(): void;
  /** Forgets a leader that the driver knows to be down, so that votes are granted at once. */
  forgetLeader(): void;
  /**
   * Restricts the voting of a replica that may have lost entries which it had acknowledged. The
   * replica starts no elections, and votes only for candidates whose log is at least as up to date
   * as the position `floor`. Pass null to lift the restriction.
   */
  restrain(floor: LogPosition | null): void;
  /** Reports that a message to `peer` was not delivered, so that the leader probes it again. */
  reportUnreachable(peer: NodeName): void;
  /**
   * Reports that a snapshot transfer to `peer` succeeded or failed. The leader then probes the
   * peer, and sends another snapshot if one is needed.
   */
  reportSnapshot(peer: NodeName, delivered: boolean): void;
  hasReady(): boolean;
  takeReady(): Ready;
  /**
   * Reports that a Ready's write is durable. Pass the index and term of its last entry and the
   * index of its snapshot, or 0 for each that is absent. Call this once for every Ready with
   * `awaitsPersist`, in the order in which they were taken.
   */
  persisted(lastIndex: LogIndex, lastTerm: Term, snapshotIndex: LogIndex): void;
  applied(index: LogIndex): void;
  /** Reports that the driver has compacted the log after taking a snapshot. */
  compacted(): void;
  /**
   * Returns true if nothing is in flight and all followers are up to date. The driver may then stop
   * sending ticks to this idle partition, which saves its heartbeats.
   */
  canQuiesce(): boolean;
  status(): ReplicaStatus;
  /** Returns the commit index without the cost of building a full status. */
  commitIndex(): LogIndex;
}
