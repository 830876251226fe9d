import { eventually } from '../process/child.js';
import type { Administration, PartitionDescription } from './administration.js';

const settleMsMax = 90_000;

/**
 * Waits until every node has applied all acknowledged commands and all nodes are at the same index
 * in every partition, then compares their digests. Returns the violations, or throws on timeout.
 */
export async function awaitConvergence(
  administration: Administration,
  nodes: number,
  acknowledged: ReadonlyMap<number, number>,
): Promise<string[]> {
  let behind = '';
  try {
    return await eventually(
      'all nodes to reach the same index',
      async () => {
        const all = await Promise.all(
          Array.from({ length: nodes }, (_, node) => administration.describe(node)),
        );
        behind = whoIsBehind(all, acknowledged);
        return behind === '' ? compareDigests(all) : null;
      },
      settleMsMax,
    );
  } catch (error) {
    throw new Error(`${String(error)}; ${behind}`, { cause: error });
  }
}

type Descriptions = readonly (readonly PartitionDescription[])[];

function whoIsBehind(all: Descriptions, acknowledged: ReadonlyMap<number, number>): string {
  const heads = new Map(acknowledged);
  for (const { partition, commitIndex } of all.flat()) {
    heads.set(partition, Math.max(heads.get(partition) ?? 0, commitIndex));
  }
  const behind: string[] = [];
  all.forEach((descriptions, node) => {
    for (const { partition, appliedIndex } of descriptions) {
      const head = heads.get(partition) ?? 0;
      if (appliedIndex < head) {
        behind.push(`n${node + 1} partition ${partition}: ${appliedIndex} of ${head}`);
      }
    }
  });
  return behind.join(', ');
}

function compareDigests(all: Descriptions): string[] {
  const faults: string[] = [];
  const first = new Map<
    number,
    Pick<PartitionDescription, 'digest' | 'appliedIndex'> & { node: number }
  >();
  all.forEach((descriptions, node) => {
    for (const { partition, digest, appliedIndex } of descriptions) {
      const other = first.get(partition);
      if (!other) first.set(partition, { digest, appliedIndex, node });
      if (!other || other.appliedIndex !== appliedIndex || other.digest === digest) continue;
      faults.push(
        `partition ${partition} at ${appliedIndex}: digest ${digest} on n${node + 1}, ` +
          `${other.digest} on n${other.node + 1}`,
      );
    }
  });
  return faults;
}
