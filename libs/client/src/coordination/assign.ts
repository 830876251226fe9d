import type { Shard } from '@metad/kinds';

/** The assignment of one shard to a different worker. */
export interface ShardMove {
  readonly shardId: string;
  readonly node: string;
}

/**
 * Returns the fewest moves after which every shard belongs to one of `instances` and the shard
 * counts of any two instances differ by at most one. Returns no moves if there are no instances.
 * The result does not depend on the order of `instances`.
 */
export function assign(
  shards: readonly Pick<Shard, 'shardId' | 'node'>[],
  instances: readonly string[],
): ShardMove[] {
  const counts = new Map([...instances].sort().map((instance) => [instance, 0]));
  if (counts.size === 0) return [];
  for (const { node } of shards) {
    const count = counts.get(node);
    if (count !== undefined) counts.set(node, count + 1);
  }

  // The remainder of the division goes to the instances that already have the most shards, because
  // each of those instances then gives up one shard fewer.
  const share = Math.floor(shards.length / counts.size);
  const remainder = shards.length % counts.size;
  const vacancies = new Map(
    [...counts]
      .sort(([, a], [, b]) => b - a)
      .map(([instance], rank) => [instance, rank < remainder ? share + 1 : share]),
  );

  const displaced: string[] = [];
  for (const { shardId, node } of shards) {
    const vacant = vacancies.get(node) ?? 0;
    if (vacant === 0) displaced.push(shardId);
    else vacancies.set(node, vacant - 1);
  }
  const targets = [...vacancies].flatMap(([node, vacant]) => Array<string>(vacant).fill(node));
  return displaced.map((shardId, at) => ({ shardId, node: targets[at] as string }));
}
