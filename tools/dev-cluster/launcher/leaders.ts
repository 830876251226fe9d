import { setTimeout as sleep } from 'node:timers/promises';
import { createNatsSubjectBuilders } from '@metad/contract';
import type { JsonRequestClient } from '@metad/terminal/service-requester.js';

/** Leadership status of the partitions, as reported by the nodes. */
export interface PartitionLeadershipStatus {
  /** All partitions that any node knows of, in ascending order, without the system partition. */
  readonly partitions: readonly number[];
  /** Partitions without a leader, including the system partition. */
  readonly leaderless: readonly number[];
}

interface DescribedPartition {
  readonly partition: number;
  readonly role: string;
}

const requestMs = 1_000;
const pollMs = 100;

/** Asks all nodes for their partitions in parallel, ignoring nodes that do not respond. */
async function readLeadership(
  requester: JsonRequestClient,
  nodes: readonly string[],
  prefix: string,
): Promise<PartitionLeadershipStatus> {
  const subjects = createNatsSubjectBuilders(prefix);
  const answers = await Promise.all(
    nodes.map((node) =>
      requester
        .request(subjects.admin(node, 'partition', 'describe'), {}, requestMs)
        .then(readItems, () => []),
    ),
  );
  const all = answers.flat();
  const known = [...new Set(all.map((item) => item.partition))].sort((a, b) => a - b);
  const led = new Set(all.filter((item) => item.role === 'leader').map((item) => item.partition));
  return {
    partitions: known.filter((partition) => partition > 0),
    leaderless: known.filter((partition) => !led.has(partition)),
  };
}

/**
 * Waits until every partition has a leader, and returns the number of user partitions. For a new
 * cluster, also waits until the `expected` number of partitions exists. For an existing cluster
 * `expected` is null, because its partition count does not depend on the launcher's flags.
 */
export async function waitForAllLeaders(
  requester: JsonRequestClient,
  nodes: readonly string[],
  options: {
    prefix: string;
    expected: number | null;
    timeoutMs: number;
    isStopping: () => boolean;
  },
): Promise<number> {
  const deadline = Date.now() + options.timeoutMs;
  for (;;) {
    const { partitions, leaderless } = await readLeadership(requester, nodes, options.prefix);
    const enough = partitions.length >= (options.expected ?? 1);
    if (enough && leaderless.length === 0) return partitions.length;
    if (options.isStopping()) return 0;
    if (Date.now() > deadline) {
      const seen = `${partitions.length} partitions known`;
      throw new Error(`no leader for partitions ${leaderless.join(', ') || '(none)'}; ${seen}`);
    }
    await sleep(pollMs);
  }
}

function readItems(reply: unknown): DescribedPartition[] {
  const items = (reply as { items?: unknown }).items;
  if (!Array.isArray(items)) return [];
  return items.filter(
    (item: Partial<DescribedPartition>): item is DescribedPartition =>
      typeof item.partition === 'number' && typeof item.role === 'string',
  );
}
