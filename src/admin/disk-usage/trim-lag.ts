import type { PartitionId } from '@metad/foundation';

/** The progress of one store, such as a node's files, toward the horizon of one partition. */
export interface TrimProgress {
  readonly partition: PartitionId;
  readonly horizon: number;
  /** The log index up to which the store has removed the partition's history. */
  readonly removedThrough: number;
}

/**
 * Measures how long a store has kept history that is behind a horizon. The age of the horizon cannot
 * serve for this purpose, because the horizon of an idle partition ages although nothing is left to
 * remove.
 */
export class TrimLag {
  /** For each partition that is behind, the oldest observed horizon that the store has not reached. */
  private pending = new Map<number, { readonly horizon: number; readonly since: number }>();

  /** Returns the longest lag of any partition in milliseconds. `now` is a monotonic time. */
  observe(now: number, progress: readonly TrimProgress[]): number {
    const before = this.pending;
    this.pending = new Map();
    let lagMs = 0;
    for (const { partition, horizon, removedThrough } of progress) {
      if (removedThrough >= horizon) continue;
      const known = before.get(partition);
      const oldest = known && removedThrough < known.horizon ? known : { horizon, since: now };
      this.pending.set(partition, oldest);
      lagMs = Math.max(lagMs, now - oldest.since);
    }
    return lagMs;
  }
}
