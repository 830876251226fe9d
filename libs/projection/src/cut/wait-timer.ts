import type { Clock, PartitionId } from '@metad/foundation';
import type { Positions } from './cut.js';

/**
 * At most this much of the time between two searches counts as waiting. The rest was spent in the
 * database.
 */
const stepMsMax = 500;

/** Measures how long the first waiting entry of each partition has been left out of every cut. */
export class WaitTimer {
  private waits = new Map<PartitionId, { readonly index: number; readonly ms: number }>();
  private updatedAt = 0;

  constructor(private readonly clock: Pick<Clock, 'monotonic'>) {}

  /** Records the first entry that a search has left out in each partition. Returns the longest wait. */
  update(firsts: Positions): { readonly partition: PartitionId; readonly ms: number } | null {
    const now = this.clock.monotonic();
    const stepMs = Math.min(now - this.updatedAt, stepMsMax);
    const previous = this.waits;
    this.updatedAt = now;
    this.waits = new Map();
    let longest = null;
    for (const [partition, index] of firsts) {
      const wait = previous.get(partition);
      const ms = wait?.index === index ? wait.ms + stepMs : 0;
      this.waits.set(partition, { index, ms });
      if (longest === null || ms > longest.ms) longest = { partition, ms };
    }
    return longest;
  }

  restart(): void {
    this.waits.clear();
  }
}
