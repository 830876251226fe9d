import type { Shard } from '@metad/kinds';

/** The assignment of one shard to a different worker. */
export interface ShardMove {
  readonly shardId: string;
  readonly node: string;
}

type Placement = Pick<Shard, 'shardId' | 'node'>;

/** The ids of the shards that each instance refuses. Instances that refuse none have no entry. */
export type Refusals = ReadonlyMap<string, ReadonlySet<string>>;

/**
 * Number of refusals at which an instance no longer receives the shards that others refuse. Without
 * this limit, every shard would visit every instance during an outage that affects all handlers.
 */
export const refusalsMax = 8;

/**
 * Returns the next moves, or none if the assignment is final or there are no instances. The result
 * does not depend on the order of `instances`.
 *
 * Without refusals, these are the fewest moves after which every shard belongs to an instance and
 * the shard counts of any two instances differ by at most one. An instance that refuses a shard may
 * be unable to serve any, so it receives no shard merely to even out the counts.
 */
export function assign(
  shards: readonly Placement[],
  instances: readonly string[],
  refusals: Refusals = new Map(),
): ShardMove[] {
  if (!instances.some((instance) => refusals.has(instance))) return balance(shards, instances);
  const moves = placeUnserved(shards, instances, refusals);
  if (moves.length > 0) return moves;

  // Refusing instances with fewer shards than the average keep their shards and are left out.
  const counts = countShards(shards, instances);
  let total = shards.length;
  for (const [instance, count] of [...counts].sort(([, a], [, b]) => a - b)) {
    if (!refusals.has(instance) || count >= total / counts.size) continue;
    counts.delete(instance);
    total -= count;
  }
  const remaining = shards.filter(({ node }) => counts.has(node));
  return balance(remaining, [...counts.keys()]);
}

/**
 * Moves each shard whose instance is gone or refuses it to the instance with the fewest refusals,
 * and then the fewest shards. A refused shard stays where it is if no instance accepts it.
 */
function placeUnserved(
  shards: readonly Placement[],
  instances: readonly string[],
  refusals: Refusals,
): ShardMove[] {
  const workers = [...countShards(shards, instances)].map(([instance, count]) => ({
    instance,
    count,
    refused: refusals.get(instance) ?? new Set<string>(),
  }));
  return shards.flatMap(({ shardId, node }) => {
    const current = workers.find(({ instance }) => instance === node);
    if (current?.refused.has(shardId) === false) return [];
    const accepting = workers.filter(
      ({ refused }) => !refused.has(shardId) && refused.size < refusalsMax,
    );
    const candidates = accepting.length === 0 && current === undefined ? [...workers] : accepting;
    const [target] = candidates.sort(
      (a, b) => a.refused.size - b.refused.size || a.count - b.count,
    );
    if (target === undefined) return [];
    if (current !== undefined) current.count -= 1;
    target.count += 1;
    return [{ shardId, node: target.instance }];
  });
}

function countShards(
  shards: readonly Placement[],
  instances: readonly string[],
): Map<string, number> {
  const counts = new Map([...instances].sort().map((instance) => [instance, 0]));
  for (const { node } of shards) {
    const count = counts.get(node);
    if (count !== undefined) counts.set(node, count + 1);
  }
  return counts;
}

function balance(shards: readonly Placement[], instances: readonly string[]): ShardMove[] {
  const counts = countShards(shards, instances);
  if (counts.size === 0) return [];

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
