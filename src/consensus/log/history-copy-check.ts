/** Decides whether the target replicas of a move have the history that the old replicas have. */
import { subtractRanges, type IndexRange, type PartitionHoldings } from './history-copies.js';

/** How far one replica has got with copying the history of its partition. */
export interface HistoryCopyProgress {
  readonly node: string;
  /** False if the node did not answer or has not opened the replica yet. */
  readonly hasAnswered: boolean;
  /** The number of old log entries that the replica should have. */
  readonly entries: number;
  /** The number of old log entries that the replica has yet to copy. */
  readonly entriesMissing: number;
  /** True while the replica lacks a base snapshot that another replica has. */
  readonly isBaseMissing: boolean;
  readonly isComplete: boolean;
}

/** What a node holds of one partition, and how long the node archives entries. */
export interface ReplicaHoldings extends PartitionHoldings {
  readonly retentionMs: number;
}

export interface CheckedReplica {
  readonly node: string;
  /** True if the node keeps its replica after the move. */
  readonly isTarget: boolean;
  /** True if the node had a complete replica when the previous move settled. */
  readonly isSettled: boolean;
  /** True if an operator has removed or replaced the node. */
  readonly isLeaving: boolean;
  /** Null if the node did not answer or has no open replica. */
  readonly holdings: ReplicaHoldings | null;
}

export interface HistoryCopyVerdict {
  readonly isComplete: boolean;
  /** The target replicas, and any unreachable old replica for which the move waits. */
  readonly progress: readonly HistoryCopyProgress[];
}

const sizeOf = (ranges: readonly IndexRange[]): number =>
  ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);

const unanswered = (node: string): HistoryCopyProgress => ({
  node,
  hasAnswered: false,
  entries: 0,
  entriesMissing: 0,
  isBaseMissing: false,
  isComplete: false,
});

/**
 * Checks the replicas of a partition whose current configuration is at `configurationIndex`. Raft
 * itself replicates the entries after that index. A move is complete if these conditions hold:
 *
 * - Every target that answers has each entry that any replica has, and a base if one can be had.
 *   Entries that the target's own archive setting or the horizon discards do not count.
 * - Every new target answers. A target that stays may be unreachable, provided that the move does
 *   not reduce the number of reachable copies.
 * - No unreachable old replica may have entries that all the others lack, unless an operator has
 *   removed its node. A removal has its own check for the loss of history.
 */
export function checkHistoryCopy(
  replicas: readonly CheckedReplica[],
  configurationIndex: number,
): HistoryCopyVerdict {
  const answers = replicas.flatMap(({ holdings }) => holdings ?? []);
  const horizon = Math.max(0, ...answers.map((answer) => answer.horizon ?? 0));
  const held = answers.flatMap(({ ranges }) => ranges);
  const wantedBy = ({ expiredThrough, compactedThrough }: ReplicaHoldings): IndexRange => [
    Math.max(horizon, expiredThrough) + 1,
    Math.max(configurationIndex, compactedThrough),
  ];
  const targets = replicas.filter(({ isTarget }) => isTarget);
  const progress = targets.map(({ node, holdings }) => {
    if (holdings === null) return unanswered(node);
    const [first, last] = wantedBy(holdings);
    const wanted = subtractRanges(held, [
      [1, first - 1],
      [last + 1, Infinity],
    ]);
    const entriesMissing = sizeOf(subtractRanges(wanted, holdings.ranges));
    const isBaseMissing = lacksAvailableBase(holdings, answers);
    const isComplete = entriesMissing === 0 && !isBaseMissing;
    const entries = sizeOf(wanted);
    return { node, hasAnswered: true, entries, entriesMissing, isBaseMissing, isComplete };
  });

  const copiesBefore = replicas.filter((one) => one.isSettled && one.holdings !== null).length;
  const copiesAfter = progress.filter(({ isComplete }) => isComplete).length;
  const areTargetsComplete =
    copiesAfter >= Math.max(1, Math.min(targets.length, copiesBefore)) &&
    targets.every(({ isSettled, holdings }, at) =>
      holdings === null ? isSettled : progress[at]?.isComplete,
    );

  // Nodes prune at different indexes, so an entry that has expired anywhere is not searched for.
  const expired = Math.max(horizon, ...answers.map(({ expiredThrough }) => expiredThrough));
  const hasGap = subtractRanges([[expired + 1, configurationIndex]], held).length > 0;
  const awaited = replicas.filter(
    (one) => hasGap && one.holdings === null && one.isSettled && !one.isTarget && !one.isLeaving,
  );
  return {
    isComplete: areTargetsComplete && awaited.length === 0,
    progress: [...progress, ...awaited.map(({ node }) => unanswered(node))],
  };
}

/** Returns the index at which a replica's base belongs. The `BaseKeeper` obtains that snapshot. */
function baseIndexOf({ horizon = 0, ranges, retentionMs }: ReplicaHoldings): number {
  if (retentionMs === 0 || retentionMs === Infinity) return horizon;
  return Math.max(horizon, (ranges[0]?.[0] ?? 1) - 1);
}

/** Returns true if a replica has its base, or can build the base from its own files. */
const hasBase = (holdings: ReplicaHoldings): boolean =>
  subtractRanges([[(holdings.base ?? 0) + 1, baseIndexOf(holdings)]], holdings.ranges).length === 0;

/**
 * Returns true if a replica lacks its base and can expect to copy it. A base can be copied only from
 * a replica whose base is at the same index, which includes a replica whose horizon is still ahead.
 */
function lacksAvailableBase(own: ReplicaHoldings, answers: readonly ReplicaHoldings[]): boolean {
  // Without an archive, a replica loses its base whenever it compacts its log beyond the horizon.
  // Such a replica waits only for a base that already exists.
  if (own.retentionMs === 0) {
    return !hasBase(own) && answers.some(({ base }) => base === own.horizon);
  }
  const canSupply = (other: ReplicaHoldings): boolean =>
    hasBase(other) &&
    (baseIndexOf(other) === baseIndexOf(own) || (other.horizon ?? 0) > (own.horizon ?? 0));
  return !hasBase(own) && answers.some(canSupply);
}
