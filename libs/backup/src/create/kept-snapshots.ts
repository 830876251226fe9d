/**
 * Maximum number of snapshots that a backup keeps per partition. A point-in-time restore starts
 * from the nearest earlier snapshot, so more snapshots mean fewer log entries to replay.
 */
const snapshotsMax = 6;

/**
 * Selects the snapshots that a backup keeps for a partition. The oldest usable snapshot and the
 * latest one are always kept; the others are thinned out so that they are spaced as evenly as
 * possible. `indexes` lists the snapshots' log indexes in ascending order.
 */
export function selectSnapshotsToKeep(
  indexes: readonly number[],
  after: number,
): readonly number[] {
  const kept = indexes.filter((index) => index >= after);
  while (kept.length > snapshotsMax) {
    const gapWithout = (at: number): number => (kept[at + 1] as number) - (kept[at - 1] as number);
    let least = 1;
    for (let at = 2; at < kept.length - 1; at += 1) {
      if (gapWithout(at) < gapWithout(least)) least = at;
    }
    kept.splice(least, 1);
  }
  return kept;
}
