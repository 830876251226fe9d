import type { HistoryCopies } from '@metad/contract';
/**
 * Calculations on the log entries that the members hold. The history of a partition consists of the
 * committed entries that some member has in its log or archive and that have neither expired nor
 * been passed by the retention horizon.
 */

/** The first and last index of consecutive log entries. */
export type IndexRange = readonly [first: number, last: number];

/** What one node holds of one partition. */
export interface PartitionHoldings {
  /** The entries in the archive and the applied entries in the log, ordered and merged. */
  readonly ranges: readonly IndexRange[];
  /** The index of the last entry that has left the log. */
  readonly compactedThrough: number;
  /** The highest index that the node is known to have given up because of `METAD_ARCHIVE`. */
  readonly expiredThrough: number;
  /** The retention horizon of the node's replica. Absent if the partition has none. */
  readonly horizon?: number;
  /** The index of the snapshot at which replays on the node begin. Absent or 0 if there is none. */
  readonly base?: number;
}

export interface NodeHoldings {
  /** How long the node archives entries: 0 for `off` and Infinity for `keep`. */
  readonly retentionMs: number;
  readonly partitions: ReadonlyMap<number, PartitionHoldings>;
}

/** A member that has a disk. If it has not answered, its holdings are an upper bound. */
export interface SurveyedMember extends NodeHoldings {
  readonly node: string;
  readonly hasAnswered: boolean;
  readonly isLeaving: boolean;
}

export interface HistorySurvey {
  readonly partitions: readonly number[];
  readonly members: readonly SurveyedMember[];
  /** The nodes on which each partition is placed. A partition that is on every node is absent. */
  readonly holders?: ReadonlyMap<number, readonly string[]>;
  /** The number of copies that the cluster should have. */
  readonly wanted: number;
}

/** Sorts ranges, joins those that touch or overlap, and drops empty ones. */
export function mergeRanges(ranges: readonly IndexRange[]): IndexRange[] {
  const merged: [number, number][] = [];
  for (const [first, last] of [...ranges].sort(([a], [b]) => a - b)) {
    if (first > last) continue;
    const before = merged.at(-1);
    if (before === undefined || first > before[1] + 1) merged.push([first, last]);
    else before[1] = Math.max(before[1], last);
  }
  return merged;
}

/** Returns the parts of `ranges` that are not in `removed`. */
export function subtractRanges(
  ranges: readonly IndexRange[],
  removed: readonly IndexRange[],
): IndexRange[] {
  const holes = mergeRanges(removed);
  return mergeRanges(ranges).flatMap(([first, last]) => {
    const parts: IndexRange[] = [];
    let next = first;
    for (const [from, to] of holes) {
      if (to < next || from > last) continue;
      if (from > next) parts.push([next, from - 1]);
      if (to >= last) return parts;
      next = to + 1;
    }
    return [...parts, [next, last] as const];
  });
}

export const rangesOf = (node: NodeHoldings, partition: number): readonly IndexRange[] =>
  node.partitions.get(partition)?.ranges ?? [];

/**
 * Returns the members on which a partition is placed. A replica on any other member is about to be
 * deleted, so it does not count as a copy.
 */
export function holdersOf(survey: HistorySurvey, partition: number): readonly SurveyedMember[] {
  const names = survey.holders?.get(partition);
  return names ? survey.members.filter(({ node }) => names.includes(node)) : survey.members;
}

/** Returns the highest retention horizon that any member has reported for a partition. */
export const horizonOf = ({ members }: HistorySurvey, partition: number): number =>
  Math.max(0, ...members.map(({ partitions }) => partitions.get(partition)?.horizon ?? 0));

/**
 * Returns the part of a partition's history that has left the log of at least one member. Raft
 * itself replicates the later entries. Nodes prune at slightly different indexes, so an entry has
 * expired as soon as one of the members with the longest retention has given it up.
 */
function compactedHistory(survey: HistorySurvey, partition: number): IndexRange[] {
  const members = holdersOf(survey, partition);
  const longest = Math.max(...members.map(({ retentionMs }) => retentionMs));
  let expired = horizonOf(survey, partition);
  let compacted = 0;
  for (const { partitions, retentionMs } of members) {
    const own = partitions.get(partition);
    compacted = Math.max(compacted, own?.compactedThrough ?? 0);
    if (retentionMs === longest) expired = Math.max(expired, own?.expiredThrough ?? 0);
  }
  const held = members.flatMap((member) => rangesOf(member, partition));
  return subtractRanges(held, [
    [1, expired],
    [compacted + 1, Infinity],
  ]);
}

/** Returns true if a member's copies are known to exist and will remain. */
const isKeeper = ({ hasAnswered, isLeaving }: SurveyedMember): boolean => hasAnswered && !isLeaving;

export function countHistoryCopies(survey: HistorySurvey): HistoryCopies {
  const items = survey.partitions.map((partition) => {
    const keepers = holdersOf(survey, partition).filter(isKeeper);
    const history = compactedHistory(survey, partition);
    const gaps = keepers.map((member) => {
      const isOpen = member.partitions.has(partition);
      if (!isOpen && history.length === 0) return [[1, Infinity] as const];
      return subtractRanges(history, rangesOf(member, partition));
    });
    // The entry that most members lack is at the start of one of their gaps.
    const lacking = gaps
      .flat()
      .map(([index]) => gaps.flat().filter(([first, last]) => first <= index && index <= last));
    return {
      partition,
      copies: keepers.length - Math.max(0, ...lacking.map(({ length }) => length)),
      incomplete: keepers.filter((_, at) => gaps[at]?.length !== 0).map(({ node }) => node),
    };
  });
  return {
    copies: Math.min(survey.members.filter(isKeeper).length, ...items.map(({ copies }) => copies)),
    wanted: survey.wanted,
    unanswered: survey.members.filter(({ hasAnswered }) => !hasAnswered).map(({ node }) => node),
    items,
  };
}

/**
 * Returns, for each partition that would lose history without `node`, the first range of entries
 * that would be lost.
 */
export function findOnlyCopies(
  survey: HistorySurvey,
  node: string,
): { partition: number; first: number; last: number }[] {
  const leaver = survey.members.find((member) => member.node === node);
  // A node without an archive is about to discard its old entries anyway.
  if (leaver === undefined || leaver.retentionMs === 0) return [];
  return survey.partitions.flatMap((partition) => {
    const holders = holdersOf(survey, partition);
    if (!holders.includes(leaver)) return [];
    const others = holders.filter((member) => member !== leaver && isKeeper(member));
    const history = compactedHistory(survey, partition);
    const kept = others.flatMap((member) => rangesOf(member, partition));
    const notOnLeaver = subtractRanges(history, rangesOf(leaver, partition));
    const [lost] = subtractRanges(history, [...kept, ...notOnLeaver]);
    return lost === undefined ? [] : [{ partition, first: lost[0], last: lost[1] }];
  });
}
