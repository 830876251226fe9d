import { MetadError } from '@metad/contract';
import { formatByteSize, type PartitionId } from '@metad/foundation';
import { TRANSACTION_LIMITS } from '../transaction-limits.js';

const { lockWaitMs, decisionWaitMs, preparationMsMax, openPartsMax, openPartBytesMax } =
  TRANSACTION_LIMITS;
const retryAfterMs = 100;

export const lockWaitError = (partition: PartitionId): MetadError =>
  new MetadError(
    'OVERLOADED',
    `transactions kept a key in partition ${partition} locked for ${lockWaitMs} ms; retry later`,
    { limit: 'transactionWait', max: lockWaitMs, partition, retryAfterMs },
  );

export const decisionWaitError = (partition: PartitionId): MetadError =>
  new MetadError(
    'OVERLOADED',
    `the transaction was aborted after ${decisionWaitMs} ms while it waited for partition ${partition}; retry later`,
    { limit: 'transactionWait', max: decisionWaitMs, partition, retryAfterMs },
  );

export const preparationTimeError = (partition: PartitionId): MetadError =>
  new MetadError(
    'OVERLOADED',
    `the transaction was aborted after ${preparationMsMax} ms, before it reached partition ${partition}; retry later, or use fewer partitions`,
    { limit: 'transactionWait', max: preparationMsMax, partition, retryAfterMs },
  );

export const referenceBusyError = (partition: PartitionId): MetadError =>
  new MetadError(
    'OVERLOADED',
    `a reference cannot be checked while another request or a kind change affects it in partition ${partition}; retry later`,
    { limit: 'transactionWait', max: 0, partition, retryAfterMs },
  );

export const kindsBehindError = (partition: PartitionId): MetadError =>
  new MetadError(
    'POSITION_NOT_REACHED',
    `partition ${partition} has not applied the latest change of kinds; retry`,
    {
      partition,
      retryAfterMs,
    },
  );

export const partitionFullError = (partition: PartitionId): MetadError =>
  new MetadError(
    'OVERLOADED',
    `partition ${partition} has reached its limit of ${openPartsMax} open transactions or ` +
      `${formatByteSize(openPartBytesMax)} of their changes; retry later`,
    { limit: 'transactionsMax', max: openPartsMax, partition, retryAfterMs },
  );

export const notLeaderError = (partition: PartitionId): MetadError =>
  new MetadError('NO_LEADER', `the leader of partition ${partition} has changed; retry`, {
    partition,
    leader: null,
    retryAfterMs,
  });

/** Every other code would tell the client that the transaction had no effect. */
export const unconfirmedCommitError = (partition: PartitionId): MetadError =>
  new MetadError(
    'OUTCOME_UNKNOWN',
    `the transaction is committed, but partition ${partition} has not confirmed its part; retry with the same commandId`,
    { partition, retryAfterMs },
  );

/** Discards the failure of work that a sweep repeats. Any other exception is a bug. */
export function leaveToSweep(error: unknown): null {
  if (error instanceof MetadError) return null;
  throw error;
}
