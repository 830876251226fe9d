import { parseLogPosition } from '@metad/contract';

/** Tracks whether a watch that began with a snapshot has reached the given log positions. */
export class RequiredPosition {
  /** The required index of each partition in which the watch has not reached that index. */
  private readonly missing = new Map<number, number>();

  /**
   * Only the partitions that the snapshot covers count, because no other can hold a matching
   * record. A position of another incarnation (from before a restore) can never be reached, and
   * therefore requires nothing.
   */
  constructor(required: readonly (string | undefined)[], snapshotPosition: string) {
    for (const position of required) {
      if (position === undefined) continue;
      const [wanted, snapshot] = [parseLogPosition(position), parseLogPosition(snapshotPosition)];
      if (wanted.incarnation !== snapshot.incarnation) continue;
      for (const [partition, index] of snapshot.indexes) {
        const wantedIndex = wanted.indexes.get(partition) ?? 0;
        if (wantedIndex > (this.missing.get(partition) ?? index))
          this.missing.set(partition, wantedIndex);
      }
    }
  }

  get isReached(): boolean {
    return this.missing.size === 0;
  }

  /** Records that the watch has delivered every change up to `position`. */
  advance(position: string): void {
    for (const [partition, index] of parseLogPosition(position).indexes) {
      if (index >= (this.missing.get(partition) ?? Infinity)) this.missing.delete(partition);
    }
  }
}
