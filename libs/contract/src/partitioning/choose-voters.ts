import type { NodeName, PartitionId } from '@metad/foundation';

/** A node that could vote. */
export interface Place {
  readonly node: NodeName;
  /** What fails together with it: a rack, a data centre. */
  readonly zone?: string | undefined;
}

/** More voters would slow every commit and add little safety; an even number adds none at all. */
const votersFor = (nodes: number): number => (nodes >= 5 ? 5 : Math.min(nodes, 3));

/**
 * Who should vote in a partition, sorted: spread over the zones first, then at random, but always
 * the same for the same nodes. So each votes in about as many partitions as the others, and one
 * that comes or goes changes the voters of few.
 */
export function chooseVoters(partition: PartitionId, places: readonly Place[]): NodeName[] {
  const rest = places
    .map(({ node, zone = '' }) => ({ node, zone, rank: rankOf(partition, node) }))
    .sort((a, b) => a.rank - b.rank || (a.node < b.node ? -1 : 1));
  const count = votersFor(places.length);
  const chosen: NodeName[] = [];
  const inZone = new Map<string, number>();
  while (chosen.length < count) {
    const fewest = Math.min(...rest.map(({ zone }) => inZone.get(zone) ?? 0));
    const at = rest.findIndex(({ zone }) => (inZone.get(zone) ?? 0) === fewest);
    for (const { node, zone } of rest.splice(at, 1)) {
      inZone.set(zone, fewest + 1);
      chosen.push(node);
    }
  }
  return chosen.sort();
}

/** A number that looks random, of the partition and the name (FNV-1a, then mixed). */
function rankOf(partition: PartitionId, node: NodeName): number {
  let hash = 0x811c9dc5 ^ partition;
  for (const letter of node) hash = Math.imul(hash ^ letter.charCodeAt(0), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
