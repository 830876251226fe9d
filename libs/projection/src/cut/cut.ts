/**
 * A *cut* is a prefix of every partition's log that meets the requirements of all its entries. Tables
 * that end at a cut show every transaction completely or not at all. The union of two cuts is a cut,
 * and so is a cut that is extended by an entry without a link.
 */
import type { AppliedEntry } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';

/** A log index in each partition. */
export type Positions = ReadonlyMap<PartitionId, number>;

/** A cut that contains `entry` must also contain `index` of `partition`. */
export interface Requirement {
  readonly entry: AppliedEntry;
  readonly partition: PartitionId;
  readonly index: number;
}

/** Stands for the index of a commit that has not been read yet. */
const UNKNOWN_INDEX = Number.MAX_SAFE_INTEGER;

/**
 * Returns the requirements of linked entries: their needs, and the commits of the decisions among
 * them. Those commits are looked for among the same entries. A part that was prepared at or before
 * `origin` is left out, because its commit may precede the entries.
 */
export function requirementsOf(
  linked: readonly AppliedEntry[],
  origin: Positions | null = null,
): Requirement[] {
  const commits = new Map<PartitionId, Map<number, number>>();
  for (const { partition, index, link } of linked) {
    if (!commits.has(partition)) commits.set(partition, new Map());
    if (link) commits.get(partition)?.set(link.part, index);
  }
  const requirements: Requirement[] = [];
  for (const entry of linked) {
    const { needs = [], others = [] } = entry.link ?? {};
    for (const { partition, index } of needs) requirements.push({ entry, partition, index });
    for (const { partition, index: part } of others) {
      if (part <= (origin?.get(partition) ?? 0)) continue;
      const index = commits.get(partition)?.get(part) ?? UNKNOWN_INDEX;
      requirements.push({ entry, partition, index });
    }
  }
  return requirements;
}

/**
 * Returns the greatest cut that goes no further than `ends`. The requirements must be those of the
 * entries between an earlier cut and `ends`. A partition that has no end stays at `reached`.
 *
 * An entry with an unmet requirement is excluded, with all later entries of its partition, which
 * may leave further requirements unmet. Each requirement is examined once.
 */
export function findGreatestCut(
  requirements: readonly Requirement[],
  ends: Positions,
  reached: (partition: PartitionId) => number,
): Positions {
  const cut = new Map(ends);
  const byPartition = new Map<PartitionId, Requirement[]>();
  for (const requirement of requirements.toSorted((a, b) => a.index - b.index)) {
    if (!byPartition.has(requirement.partition)) byPartition.set(requirement.partition, []);
    byPartition.get(requirement.partition)?.push(requirement);
  }
  const shortened = new Set(byPartition.keys());
  for (const partition of shortened) {
    shortened.delete(partition);
    const ascending = byPartition.get(partition) ?? [];
    const end = cut.get(partition) ?? reached(partition);
    while ((ascending.at(-1)?.index ?? 0) > end) {
      const { entry } = ascending.pop() as Requirement;
      if (entry.index > (cut.get(entry.partition) ?? 0)) continue;
      cut.set(entry.partition, entry.index - 1);
      shortened.add(entry.partition);
    }
  }
  return cut;
}
