/** Of one partition: a restore replays a part of the history at most, whatever its moment. */
const snapshotsMax = 6;

/**
 * Which snapshots stay: the one that the history begins behind, the newest, and between them those
 * that leave the smallest gaps. `indexes` rise.
 */
export function keptSnapshots(indexes: readonly number[], after: number): readonly number[] {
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
