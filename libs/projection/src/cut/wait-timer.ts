import type { Clock, PartitionId } from '@metad/foundation';
import type { Positions } from './cut.js';

/** A longer interval between two searches was spent on the database, and not on waiting for a cut. */
const stepMsMax = 500;

/** Measures how long the first waiting entry of each partition has been left out of every cut. */
export class WaitTimer {
  private waits = new Map<PartitionId, { readonly index: number; readonly ms: number }>();
  private updatedAt = 0;

  constructor(private readonly clock: Pick<Clock, 'monotonic'>) {}

  /** Takes the first entries that a search has left out. Returns the longest wait among them. */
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
