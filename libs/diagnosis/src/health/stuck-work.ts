import type { JobReply } from '@metad/contract';
import type { OpenTransactionView } from '@metad/contract/status';
import { formatDuration } from '@metad/foundation';

/** Twice the time after which a coordinator gives up on a transaction that makes no progress. */
const transactionOpenMsMax = 10_000;

/** Describes the oldest of the overdue transactions that wait for the same partitions. */
export function findTransactionProblems(oldestFirst: readonly OpenTransactionView[]): string[] {
  const problems = new Map<string, string>();
  for (const { commandId, namespace, ageMs, waitingFor } of oldestFirst) {
    const partitions = waitingFor.join(', ');
    if (ageMs <= transactionOpenMsMax || problems.has(partitions)) continue;
    problems.set(
      partitions,
      `transaction ${commandId} in ${namespace} has been open for ${formatDuration(ageMs)} and waits for partition ${partitions}`,
    );
  }
  return [...problems.values()];
}

export interface JobList {
  readonly items?: readonly Pick<JobReply, 'jobId' | 'node' | 'projection' | 'state'>[];
  readonly erasureBlockers?: readonly string[] | undefined;
}

/** Lists the unfinished jobs whose node is not among `reachable`, and the blocked erasures. */
export function findJobProblems(lists: readonly JobList[], reachable: readonly string[]): string[] {
  const problems = lists.flatMap(({ items = [], erasureBlockers = [] }) => [
    ...items
      .filter(
        ({ node, state }) => ['running', 'paused'].includes(state) && !reachable.includes(node),
      )
      .map(
        ({ jobId, projection, node }) =>
          `job ${jobId} of ${projection} is stuck: start ${node} or cancel the job`,
      ),
    ...erasureBlockers.map((blocker) => `an erasure is blocked: ${blocker}`),
  ]);
  // Nodes that share their tables report the same jobs.
  return [...new Set(problems)];
}
