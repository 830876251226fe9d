/**
 * Maximum number of snapshots kept per partition. They limit how much history a restore to any
 * point in time must replay.
 */
const snapshotsMax = 6;

/**
 * Selects the snapshots to keep: the one at the start of the history, the latest, and those in
 * between that leave the smallest gaps. `indexes` must be in ascending order.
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
