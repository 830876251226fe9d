import type { Watch } from '../watch/watch.js';
import { abortReason } from '../call/abort.js';
import type { CoordinationContext } from './context.js';
import { explainMissingLocks } from './errors.js';
import { describeKey, type LockKey } from './lease.js';

/** Interval at which a waiter reads a lock, in case the node that serves its watch is isolated. */
export const recheckMs = 5_000;
/** Interval at which a waiter reads a lock while its watch is not open, as at the watch limit. */
export const recheckWithoutWatchMs = 1_000;

/**
 * Tells one waiter at a time when a lock record has changed. The watch may come from a lagging
 * follower, so its state is only a hint that a claim or a linearizable read must confirm.
 *
 * The watch begins with a snapshot, which counts as a change. A release between a rejected claim
 * and the opening of the watch is therefore not missed.
 */
export class LockWatch {
  /** Number of snapshots and events received so far. */
  changes = 0;
  /** True if the latest snapshot or event shows that the lock has no owner. */
  isFree = false;
  private readonly watch: Watch;
  private failure: Error | null = null;
  private wake: (() => void) | null = null;

  constructor(
    private readonly context: CoordinationContext,
    key: LockKey,
  ) {
    const filter = { kind: '_lock', id: describeKey(key) };
    this.watch = context.client.watch(filter, { from: 'snapshot' });
    this.follow().catch((error: unknown) => {
      this.failure = explainMissingLocks(error) as Error;
      this.wake?.();
    });
  }

  get hasFailed(): boolean {
    return this.failure !== null;
  }

  /**
   * Resolves with true as soon as the condition holds, or with false when the caller should read
   * the lock itself. Rejects if the signal aborts or the watch fails permanently.
   */
  async until(condition: () => boolean, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.context.core;
    const startedAt = clock.monotonic();
    for (;;) {
      if (signal.aborted) throw abortReason(signal);
      if (this.failure !== null) throw this.failure;
      if (condition()) return true;
      const limitMs = this.watch.standing().live ? recheckMs : recheckWithoutWatchMs;
      if (clock.monotonic() - startedAt >= limitMs) return false;
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          this.wake = null;
          cancel();
          signal.removeEventListener('abort', wake);
          resolve();
        };
        const cancel = clock.after(recheckWithoutWatchMs, wake);
        signal.addEventListener('abort', wake);
        this.wake = wake;
      });
    }
  }

  close(): void {
    this.watch.close();
  }

  private async follow(): Promise<void> {
    let isOwned = false;
    for await (const message of this.watch) {
      if (message.event === 'restart') isOwned = false;
      if ('record' in message) isOwned = message.record?.owner !== undefined;
      if (message.event !== 'change' && message.event !== 'snapshot-end') continue;
      this.isFree = !isOwned;
      this.changes += 1;
      this.wake?.();
    }
  }
}
