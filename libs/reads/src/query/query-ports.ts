import type { QueryReply, QueryRequest } from '@metad/contract';
import type { PreEncodedJsonReply, ValidatedQueryRequest } from '@metad/contract/requests';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { ListQuery, SingleRowSqlQuery } from '@metad/kinds/queries';
import type { OpenPart, TransactionsView } from '@metad/state-machine';
import type { InMemoryRecordLookup } from './in-memory-record-lookup.js';

export type QueryAnswer = QueryReply | PreEncodedJsonReply;

export type RecordLookup = Pick<InMemoryRecordLookup, keyof InMemoryRecordLookup>;

/** Reports how far this node's state machines have advanced. */
export interface ReplicaProgress {
  incarnation(): string;
  partitions(): readonly PartitionId[];
  appliedIndex(partition: PartitionId): number;
  lagMs(partition: PartitionId): number;
}

export interface MemoryFreshness {
  /** Waits until a state machine is fresh enough for the request, which may include the selected parts of transactions. */
  waitForMemory(
    partition: PartitionId,
    request: ValidatedQueryRequest,
    selectParts: (transactions: TransactionsView, readIndex: LogIndex) => OpenPart[],
  ): Promise<void>;
}

/** Passes look-ups in the partitions that this node cannot serve to other replicas. */
export interface RemoteLookups {
  isRemote(partition: PartitionId): boolean;
  lookUp(
    partition: PartitionId,
    namespace: string,
    name: string,
    request: QueryRequest,
  ): Promise<QueryReply>;
}

/** The partitions that can hold the records of a list, and the partition keys that select them. */
export interface ListedPartitions {
  readonly partitions: readonly PartitionId[];
  readonly partitionKeys: readonly string[] | null;
}

/** Answers the queries that are defined in SQL. */
export interface TableQueries {
  readList(
    query: ListQuery,
    request: ValidatedQueryRequest,
    listed: ListedPartitions,
  ): Promise<QueryAnswer>;
  readRow(
    query: SingleRowSqlQuery,
    request: ValidatedQueryRequest,
    listed: ListedPartitions,
  ): Promise<QueryReply>;
}
