/**
 * Compares a recovery plan with the running cluster. A partition that still has a majority keeps
 * electing leaders and appending entries of its own, such as digests and lease expiries. A restored
 * cluster does not need those entries, so only the requests of clients invalidate a plan.
 */
import { hasSameJsonContent } from '@metad/eventsourcing';
import { isLogNewer, type RecoveryPlan, type SurvivingReplicaStatus } from './plan.js';

/** A committed log entry, as the admin operation `log.read` describes it. */
export interface LogEntrySummary {
  readonly index: number;
  readonly term: number;
  readonly type?: string;
}

/** Returns the next batch of a replica's applied entries, starting at index `from`. */
export type ReadEntrySummaries = (
  replica: SurvivingReplicaStatus,
  from: number,
) => Promise<readonly LogEntrySummary[]>;

const CLIENT_ENTRY_TYPES = ['command', 'prepare', 'renewals', 'erase'];

/** Returns true if `current` recovers the same cluster as `accepted`, from logs that are no older. */
export function coversPlan(current: RecoveryPlan, accepted: RecoveryPlan): boolean {
  const withoutLogs = (plan: RecoveryPlan) => ({
    ...plan,
    partitions: plan.partitions.map(({ partition }) => partition),
  });
  return (
    hasSameJsonContent(withoutLogs(current), withoutLogs(accepted)) &&
    current.partitions.every((log, at) => !isLogNewer(accepted.partitions[at] ?? log, log))
  );
}

/**
 * Returns the partitions to which clients have written since a plan was made. An entry that cannot
 * be read counts as a write, unless the recovery's copy has it.
 */
export async function findWrittenPartitions(
  plan: RecoveryPlan,
  reports: readonly SurvivingReplicaStatus[],
  read: ReadEntrySummaries,
  lastCopiedIndex: (partition: number) => number = () => Infinity,
): Promise<number[]> {
  const written: number[] = [];
  for (const planned of plan.partitions) {
    const { partition } = planned;
    // A command is acknowledged only after a replica has applied it.
    const [replica] = reports
      .filter((report) => report.partition === partition)
      .sort((a, b) => b.appliedIndex - a.appliedIndex);
    if (replica === undefined) continue;
    const hasCompactedBeyondCopy = replica.firstIndex > lastCopiedIndex(partition) + 1;
    if (hasCompactedBeyondCopy || (await hasNewClientEntry(planned, replica, read)))
      written.push(partition);
  }
  return written;
}

async function hasNewClientEntry(
  planned: RecoveryPlan['partitions'][number],
  replica: SurvivingReplicaStatus,
  read: ReadEntrySummaries,
): Promise<boolean> {
  // A new leader may have replaced the entries that were uncommitted when the plan was made.
  const isNewClientEntry = ({ index, term, type = '' }: LogEntrySummary): boolean =>
    CLIENT_ENTRY_TYPES.includes(type) && (index > planned.lastIndex || term > planned.lastTerm);
  let next = Math.max(planned.commitIndex + 1, replica.firstIndex);
  while (next <= replica.appliedIndex) {
    const entries = await read(replica, next);
    if (entries.length === 0 || entries.some(isNewClientEntry)) return true;
    next += entries.length;
  }
  return false;
}
