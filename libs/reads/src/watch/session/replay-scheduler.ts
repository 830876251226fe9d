import type { Watcher } from './watcher.js';
import type { NamespaceSlots } from '../watch-ports.js';

/**
 * If a watcher's client accepts no messages for this long, the watcher loses its turn to replay the
 * log, provided that other watchers are waiting.
 */
const idleMsMax = 3_000;

interface Waiting {
  resume: () => void;
  withdraw: () => void;
}

/**
 * Limits how many watchers replay old log entries at the same time. Only a few replays can be
 * cached, so more concurrent watchers would keep evicting and restarting each other's replays.
 * Watchers wait for a slot in order of arrival, with namespaces taking turns. A watcher keeps its
 * slot for the whole replay, even if flow control pauses it briefly.
 */
export class ReplayScheduler {
  /** The watchers that hold a replay slot, each with the time of its last progress. */
  private readonly holders = new Map<Watcher, number>();
  private readonly waiting = new Map<Watcher, Waiting>();

  /** Creates the replay scheduler. `now` returns monotonic milliseconds. */
  constructor(
    private readonly now: () => number,
    private readonly replayLimiter: NamespaceSlots,
  ) {}

  has(watcher: Watcher): boolean {
    return this.holders.has(watcher);
  }

  /**
   * Queues a watcher for one of the limited slots for replaying old log entries. If the watcher
   * already holds a slot, records that it is still making progress.
   */
  ask(watcher: Watcher): void {
    if (this.holders.has(watcher)) this.holders.set(watcher, this.now());
    if (this.holders.has(watcher) || this.waiting.has(watcher)) return;
    const waiting: Waiting = { resume: () => undefined, withdraw: () => undefined };
    this.waiting.set(watcher, waiting);
    waiting.withdraw = this.replayLimiter.ask(watcher.namespace, () => {
      this.waiting.delete(watcher);
      this.holders.set(watcher, this.now());
      waiting.resume();
    });
  }

  /** The watchers that wait for a slot. */
  queued(): Iterable<Watcher> {
    return this.waiting.keys();
  }

  /** Ends a queued watcher's call of `until`. The watcher keeps its place in the queue. */
  wake(watcher: Watcher): void {
    this.waiting.get(watcher)?.resume();
  }

  /** Resolves when a queued watcher has received its replay slot, has been woken or has ended. */
  until(watcher: Watcher): Promise<void> {
    const waiting = this.waiting.get(watcher);
    if (waiting === undefined) return Promise.resolve();
    return new Promise((resolve) => (waiting.resume = resolve));
  }

  leave(watcher: Watcher): void {
    if (this.holders.delete(watcher)) this.replayLimiter.release(watcher.namespace);
    this.waiting.get(watcher)?.withdraw();
    this.waiting.delete(watcher);
  }

  /** Removes ended watchers from the queue and frees idle slots. Call it about once per second. */
  sweep(): void {
    for (const [watcher, { resume }] of this.waiting) {
      if (!watcher.ended) continue;
      this.leave(watcher);
      resume();
    }
    for (const [watcher, wentOnAt] of this.holders) {
      if (watcher.hasRoom || this.now() - wentOnAt < idleMsMax) continue;
      if (this.replayLimiter.isWanted(watcher.namespace)) this.leave(watcher);
    }
  }
}
