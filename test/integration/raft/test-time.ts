import type { Clock } from '@metad/foundation';
import { setImmediateScheduler } from '@metad/raft';
import type { EventLoopScheduler } from '@metad/raft';
import { systemClock } from '@metad/wire';

/** The source of time for a test, either real or virtual. */
export interface TestTime {
  readonly clock: Clock;
  readonly turns: EventLoopScheduler;
  /** Lets `ms` milliseconds pass. */
  pass(ms: number): Promise<void>;
}

export const realTime: TestTime = {
  clock: systemClock,
  turns: setImmediateScheduler,
  pass: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
};

interface Event {
  readonly at: number;
  readonly order: number;
  readonly run: () => void;
  cancelled: boolean;
}

/**
 * Deterministic time that advances only when a test calls `pass`. Events run in order of their due
 * time, then in the order they were scheduled. Promises settle between events.
 */
export class VirtualTime implements TestTime {
  private nowMs = 0;
  private orders = 0;
  private events: Event[] = [];

  readonly clock: Clock = {
    now: () => 1_700_000_000_000 + this.nowMs,
    monotonic: () => this.nowMs,
    after: (delayMs, callback) => {
      const event = this.add(this.nowMs + Math.max(0, delayMs), callback);
      return () => {
        event.cancelled = true;
      };
    },
  };

  readonly turns: EventLoopScheduler = { next: (callback) => void this.add(this.nowMs, callback) };

  async pass(ms: number): Promise<void> {
    const end = this.nowMs + ms;
    await settlePromises();
    for (;;) {
      const event = this.events[0];
      if (event === undefined || event.at > end) break;
      this.events.shift();
      this.nowMs = event.at;
      if (event.cancelled) continue;
      event.run();
      await settlePromises();
    }
    this.nowMs = end;
  }

  private add(at: number, run: () => void): Event {
    const event = { at, order: this.orders++, run, cancelled: false };
    let place = this.events.length;
    while (place > 0 && (this.events[place - 1] as Event).at > at) place -= 1;
    this.events.splice(place, 0, event);
    return event;
  }
}

/** Yields to the microtask queue often enough for short promise chains to finish. */
async function settlePromises(): Promise<void> {
  for (let links = 0; links < 8; links += 1) await Promise.resolve();
}
