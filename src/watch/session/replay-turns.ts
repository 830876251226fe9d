import type { Shares } from '../../limits/shares.js';
import type { Watcher } from './watcher.js';

/** Whoever takes nothing for so long gives its turn to the next, and begins a new replay later. */
const idleMsMax = 3_000;

interface Waiting {
  resume: () => void;
  withdraw: () => void;
}

/**
 * Which watchers may replay: a few at a time, the others in the order in which they asked, and one
 * namespace after the other. A turn lasts as long as the replay, also while its watcher has no room
 * for a moment; if more had one than replays are kept, each would find its own gone and begin it
 * anew.
 */
export class ReplayTurns {
  /** Those who have a turn, and when they last went on. */
  private readonly holders = new Map<Watcher, number>();
  private readonly waiting = new Map<Watcher, Waiting>();

  /** `now`: monotonic milliseconds. */
  constructor(
    private readonly now: () => number,
    private readonly replays: Shares,
  ) {}

  has(watcher: Watcher): boolean {
    return this.holders.has(watcher);
  }

  /** Queues the watcher, or tells that the one which has a turn goes on. */
  ask(watcher: Watcher): void {
    if (this.holders.has(watcher)) this.holders.set(watcher, this.now());
    if (this.holders.has(watcher) || this.waiting.has(watcher)) return;
    const waiting: Waiting = { resume: () => undefined, withdraw: () => undefined };
    this.waiting.set(watcher, waiting);
    waiting.withdraw = this.replays.ask(watcher.namespace, () => {
      this.waiting.delete(watcher);
      this.holders.set(watcher, this.now());
      waiting.resume();
    });
  }

  /** Resolves when the watcher, which has asked, has its turn, or has ended. */
  until(watcher: Watcher): Promise<void> {
    const waiting = this.waiting.get(watcher);
    if (waiting === undefined) return Promise.resolve();
    return new Promise((resolve) => (waiting.resume = resolve));
  }

  leave(watcher: Watcher): void {
    if (this.holders.delete(watcher)) this.replays.release(watcher.namespace);
    this.waiting.get(watcher)?.withdraw();
    this.waiting.delete(watcher);
  }

  /** Called about once a second. */
  sweep(): void {
    for (const [watcher, { resume }] of this.waiting) {
      if (!watcher.ended) continue;
      this.leave(watcher);
      resume();
    }
    for (const [watcher, wentOnAt] of this.holders) {
      if (watcher.hasRoom || this.now() - wentOnAt < idleMsMax) continue;
      if (this.replays.isWanted(watcher.namespace)) this.leave(watcher);
    }
  }
}
