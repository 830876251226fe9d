import { MetadError } from '@metad/contract';
import type { LogIndex, NodeName, PartitionId } from '@metad/foundation';
import { z } from 'zod';

/** The body field in which a request to a peer names the replica that must answer. */
export const ADDRESSEE_FIELD = '_replica';

/**
 * The replica to which a request is addressed. A process that was started from a replaced disk, or
 * from a disk that predates a restore, has a member's name but other data, and must not answer.
 */
export const addresseeSchema = z.strictObject({
  disk: z.string(),
  incarnation: z.string(),
  /** Absent in a request about several partitions, which the operation checks one by one. */
  partition: z.number().int().nonnegative().optional(),
});

export type Addressee = z.infer<typeof addresseeSchema>;

/** Maximum number of partitions in one request to a peer. */
export const partitionsPerRequestMax = 1_024;

/** The reply to a request about several partitions. An item is null if the peer cannot answer. */
export interface PartitionsReply<Item> {
  readonly items: readonly (Item | null)[];
}

/** An item of the reply to `replica.status`. */
export interface ReplicaReport {
  readonly leader: NodeName | null;
  readonly applied: LogIndex;
  /** The estimated time by which the replica lags behind its leader. */
  readonly lagMs: number;
}

/** An item of the reply to `replica.tables`. */
export interface TablesReport extends ReplicaReport {
  /** The estimated time by which a projection's tables lag behind the replica. */
  readonly tablesLagMs: number;
}

/** An index that covers every entry that was acknowledged before the index was requested. */
export interface ConfirmedIndex {
  readonly index: LogIndex;
  /** Set if the index may not cover every decided transaction. See `TransactionBarrier`. */
  readonly mayHaveOpenParts?: true;
}

/** An item of the reply to `replica.read-index`. */
export interface ReadIndexReport extends ConfirmedIndex {
  readonly leader: NodeName | null;
}

export const noLocalReplicaError = (partition: PartitionId): MetadError =>
  new MetadError(
    'NO_LEADER',
    `this node has no replica of partition ${partition} that can serve reads; retry`,
    { partition, leader: null, retryAfterMs: 100 },
  );

export function noReplicaAnswersError(
  partition: PartitionId,
  asked: readonly NodeName[],
  reason?: string,
): MetadError {
  const nodes = asked.length === 0 ? '' : ` (asked ${asked.join(', ')})`;
  const cause = reason === undefined ? '' : `: ${reason}`;
  const message = `no replica of partition ${partition} can answer${nodes}${cause}`;
  return new MetadError('NO_LEADER', message, { partition, leader: null, retryAfterMs: 100 });
}
