import type { NodeName, PartitionId } from '@metad/foundation';

/** A node that can be chosen as a voter of a partition. */
export interface VoterCandidate {
  readonly node: NodeName;
  /** The node's failure domain, such as a rack or a data centre. */
  readonly zone?: string | undefined;
}

/**
 * Returns how many Raft voters a partition gets in a cluster with the given number of nodes. More
 * than five voters would slow every commit for little extra safety. Four voters are never used,
 * because they tolerate no more failures than three.
 */
const votersFor = (nodes: number): number => (nodes >= 5 ? 5 : Math.min(nodes, 3));

/**
 * Returns the sorted voters for a partition. Voters are spread across zones first and then ranked
 * by a hash, so the same nodes always give the same result. Each node votes in about the same
 * number of partitions, and adding or removing a node changes few of them.
 */
export function chooseVoters(
  partition: PartitionId,
  places: readonly VoterCandidate[],
): NodeName[] {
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

/** Hashes a partition number and node name to a pseudo-random rank (FNV-1a with a final mix). */
function rankOf(partition: PartitionId, node: NodeName): number {
  let hash = 0x811c9dc5 ^ partition;
  for (const letter of node) hash = Math.imul(hash ^ letter.charCodeAt(0), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
