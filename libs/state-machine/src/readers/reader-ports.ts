import type {
  ReaderForgetReply,
  ReaderForgetRequest,
  ReaderListReply,
  ReaderListRequest,
  ReaderWaitReply,
} from '@metad/contract';
import type { Clock, PartitionId } from '@metad/foundation';
import type { Reader, ReaderAddress, ReadersEntryPayload, ReaderTable } from './reader-table.js';

export interface KindScope {
  readonly namespace: string;
  readonly kind: string;
}

export interface RegistrationRequest {
  readonly namespace: string;
  readonly register: readonly Reader[];
  readonly unregister: readonly ReaderAddress[];
}

/** The keys of the readers that are not registered, by cause. */
export interface RegistrationReply {
  readonly withoutRoom: readonly string[];
  readonly closed: readonly string[];
}

export interface WaitRequest extends KindScope {
  readonly position?: string | undefined;
  readonly expect: readonly string[];
  readonly waitedMs: number;
  readonly assumeBoundMs: number;
}

export interface SurveyRequest extends KindScope {
  /** The readers that have not reported this position are asked. Null asks none. */
  readonly position: string | null;
}

export interface SurveyReply {
  /** The ids of a node's named watches, grouped by the position that they have last reported. */
  readonly reports: readonly (readonly [position: string | null, ids: readonly string[]])[];
  readonly unnamedWatches: number;
}

/** The readers of the partitions that one node leads. */
export interface LedReaders extends Pick<ReaderListReply, 'items' | 'left'> {
  readonly partitions: readonly number[];
}

/** The calls between nodes. Each can be repeated. */
export interface ReaderCalls {
  register: [RegistrationRequest, RegistrationReply];
  remove: [ReaderForgetRequest, ReaderForgetReply];
  check: [WaitRequest, ReaderWaitReply];
  survey: [SurveyRequest, SurveyReply];
  led: [ReaderListRequest, LedReaders];
}

export type ReaderCallHandlers = {
  readonly [Call in keyof ReaderCalls]: (
    request: ReaderCalls[Call][0],
  ) => Promise<ReaderCalls[Call][1]>;
};

/** What named readers need from their node. One partition has all registrations of a namespace. */
export interface ReaderPorts {
  readonly clock: Clock;
  /** Returns the cluster's feature level. A level without named readers must be read linearizably. */
  readLevel(): Promise<number>;
  partitions(): readonly PartitionId[];
  partitionOf(namespace: string): PartitionId;
  /** Returns the tables of the partitions that this node leads. */
  ledTables(): ReadonlyMap<PartitionId, ReaderTable>;
  /** Reads the table of a namespace linearizably. Throws NOT_LEADER unless this node leads it. */
  readTable(namespace: string): Promise<ReaderTable>;
  /** Proposes an entry before it returns, and resolves with the result of `ReaderTable.apply`. */
  commit(payload: ReadersEntryPayload): Promise<readonly string[]>;
  /**
   * Returns a lower limit of the time since the last restore, or since the feature level has allowed
   * named readers. Returns Infinity if the cluster has always registered them.
   */
  registeringMs(namespace: string): number;
  /** Returns a position that covers every write of the kind that was acknowledged before the call. */
  readPosition(scope: KindScope): Promise<string>;
  /** Lets this node's watches pass the entries of remote partitions that have no change for them. */
  fetchHeads?(scope: KindScope): Promise<void>;
  /** Counts this node's open watches, named or not, that can receive records of the kind. */
  countWatches(scope: KindScope): number;
  bucketsOf(scope: KindScope): readonly string[];
  /** Sends a call to the leader of the namespace's partition. That is `local` if this node leads. */
  askLeader<Call extends 'register' | 'remove' | 'check'>(
    call: Call,
    request: ReaderCalls[Call][0],
    local: ReaderCallHandlers[Call],
  ): Promise<ReaderCalls[Call][1]>;
  /** Sends a call to every member. The reply of a member that does not answer is null. */
  askMembers<Call extends 'survey' | 'led'>(
    call: Call,
    request: ReaderCalls[Call][0],
    local: ReaderCallHandlers[Call],
  ): Promise<ReadonlyMap<string, ReaderCalls[Call][1] | null>>;
}
