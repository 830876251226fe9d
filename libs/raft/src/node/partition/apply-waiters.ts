import type { LogIndex } from '@metad/foundation';

interface ApplyWaiter {
  readonly index: LogIndex;
  /** The time at which the wait expires, in monotonic milliseconds. */
  readonly deadline: number;
  readonly resolve: (reached: boolean) => void;
}

/**
 * The empty waiter list, shared by all partitions in which no caller is waiting for a log index.
 * Checking one shared array causes fewer CPU cache misses than checking one array per partition.
 */
const NOBODY: ApplyWaiter[] = [];

/** The callers that wait for this node to apply a log index, sorted by index. */
export class ApplyWaiters {
  private waiters = NOBODY;

  constructor(private readonly waitersMax: number) {}

  get waiting(): number {
    return this.waiters.length;
  }

  /**
   * Resolves true once `index` is applied, or false at the deadline or if too many callers wait.
   */
  add(index: LogIndex, deadline: number): Promise<boolean> {
    if (this.waiters.length >= this.waitersMax) return Promise.resolve(false);
    return new Promise((resolve) => {
      if (this.waiters === NOBODY) this.waiters = [];
      let at = this.waiters.length;
      while (at > 0 && (this.waiters[at - 1] as ApplyWaiter).index > index) at -= 1;
      this.waiters.splice(at, 0, { index, deadline, resolve });
    });
  }

  reached(applied: LogIndex): void {
    let count = 0;
    while (count < this.waiters.length && (this.waiters[count] as ApplyWaiter).index <= applied) {
      count += 1;
    }
    if (count === 0) return;
    const reached = this.waiters.splice(0, count);
    if (this.waiters.length === 0) this.waiters = NOBODY;
    for (const waiter of reached) waiter.resolve(true);
  }

  sweep(now: number): void {
    for (let at = this.waiters.length - 1; at >= 0; at -= 1) {
      const waiter = this.waiters[at] as ApplyWaiter;
      if (waiter.deadline > now) continue;
      this.waiters.splice(at, 1);
      waiter.resolve(false);
    }
  }

  stop(): void {
    for (const waiter of this.waiters.splice(0)) waiter.resolve(false);
  }
}
