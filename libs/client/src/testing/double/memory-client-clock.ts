import type { Clock } from '@metad/foundation';
import { systemClock } from '@metad/wire';
import type { ClientClock } from '../../client-clock.js';

interface Timer {
  /** The monotonic time at which the timer is due. */
  readonly at: number;
  fire(): void;
}

/**
 * The clock of one client of `MemoryMetad`. Its timers run in real time. Once the client has leases
 * to renew, simulated time also counts, so that `MemoryMetad.advance` makes the client renew them.
 */
export class MemoryClientClock implements ClientClock {
  /** True once the client has used a lock, an election, a registration or shards. */
  hasLeases = false;
  private simulatedMs = 0;
  private readonly timers = new Set<Timer>();

  constructor(
    readonly now: () => number,
    readonly isClusterClosing = (): boolean => false,
    readonly msLeftToAdvance = (): number => 0,
  ) {}

  // The members of `Clock` are properties, so that a test can copy the clock with a spread.
  readonly onLeaseUse = (): void => {
    this.hasLeases = true;
  };

  readonly monotonic = (): number => systemClock.monotonic() + this.simulatedMs;

  readonly after = (delayMs: number, callback: () => void): (() => void) => {
    const cancel = (): void => {
      this.timers.delete(timer);
      cancelRealTimer();
    };
    const fire = (): void => {
      cancel();
      callback();
    };
    const timer = { at: this.monotonic() + delayMs, fire };
    const cancelRealTimer = systemClock.after(delayMs, fire);
    this.timers.add(timer);
    return cancel;
  };

  readonly forWatches = systemClock;

  readonly forCacheAge: Clock = {
    now: this.monotonic,
    monotonic: this.monotonic,
    after: this.after,
  };

  /** Returns the whole milliseconds until the next timer is due, or Infinity if there is none. */
  msUntilNextTimer(): number {
    let at = Infinity;
    for (const timer of this.timers) at = Math.min(at, timer.at);
    return Math.max(0, Math.ceil(at - this.monotonic()));
  }

  /** Adds simulated time, and fires the timers that are due. */
  advance(ms: number): void {
    this.simulatedMs += ms;
    const now = this.monotonic();
    const due = [...this.timers].filter(({ at }) => at <= now).sort((a, b) => a.at - b.at);
    for (const timer of due) if (this.timers.has(timer)) timer.fire();
  }
}
