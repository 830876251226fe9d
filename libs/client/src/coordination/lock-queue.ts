import { MetadError } from '@metad/contract';
import { abortReason, waitOrAbort } from '../call/abort.js';
import { retryBackoffMs } from '../call/backoff.js';
import type { SharedClientState } from '../client-core.js';
import { readHolder, tryClaim, type ClaimOptions } from './claim.js';
import type { CoordinationContext } from './context.js';
import { isTransient } from './errors.js';
import { describeKey, type Lease, type LockKey } from './lease.js';
import { LockWatch } from './lock-watch.js';

/** Maximum number of calls of one client that wait for the same lock. */
export const lockWaitersMax = 16_384;
/** Time for which a client may pass a lock among its own callers before it lets other clients in. */
export const turnMs = 250;
/** Length of the pause at the end of a turn, in latencies of the latest claim. */
const pauseLatencies = 4;
const pauseMsMax = 250;

/** The queues of each client, by namespace and lock key. */
const queuesByClient = new WeakMap<SharedClientState, Map<string, LockQueue>>();

/**
 * Waits until the lock record is claimed, and returns a lease that renews itself. Keeps waiting
 * while the cluster is unavailable. Rejects if the signal aborts or the claim can never succeed.
 */
export function acquire(
  context: CoordinationContext,
  key: LockKey,
  options: ClaimOptions,
): Promise<Lease> {
  const queues = queuesByClient.get(context.core) ?? new Map<string, LockQueue>();
  queuesByClient.set(context.core, queues);
  const id = `${context.client.namespace}/${describeKey(key)}`;
  const queue = queues.get(id) ?? new LockQueue(context.core, key, () => queues.delete(id));
  queues.set(id, queue);
  return queue.acquire(context, options);
}

/**
 * The callers of one client that want the same lock, in order of arrival. Only the first caller
 * talks to the cluster, and it stays first until its lease ends.
 *
 * The cluster keeps no queue. A client that releases a lock learns of the release before any
 * watcher does, and would win every race for the next claim. After holding the lock for `turnMs`,
 * a client therefore pauses long enough for a waiter of another client to claim the lock.
 */
class LockQueue {
  private readonly waiters = new Set<() => void>();
  private isBusy = false;
  private watch: LockWatch | null = null;
  /** The monotonic time since which this client has held the lock without a pause. */
  private turnStartedAt: number | null = null;
  private pauseMs = 0;
  private freedAt = 0;
  private cancelRemoval = (): void => {};

  constructor(
    private readonly core: SharedClientState,
    private readonly key: LockKey,
    private readonly remove: () => void,
  ) {}

  async acquire(context: CoordinationContext, options: ClaimOptions): Promise<Lease> {
    await this.becomeFirst(options.signal);
    try {
      await this.pauseAfterTurn(options.signal);
      const lease = await this.contend(context, options);
      this.turnStartedAt ??= this.core.clock.monotonic();
      if (this.waiters.size === 0) this.closeWatch();
      void lease.ended.then(() => {
        this.freedAt = this.core.clock.monotonic();
        this.admitNext();
      });
      return lease;
    } catch (error) {
      if (this.watch?.hasFailed === true) this.closeWatch();
      this.admitNext();
      throw error;
    }
  }

  private async becomeFirst(signal: AbortSignal): Promise<void> {
    this.cancelRemoval();
    if (!this.isBusy) {
      this.isBusy = true;
      return;
    }
    if (signal.aborted) throw abortReason(signal);
    if (this.waiters.size >= lockWaitersMax) {
      const message = `${lockWaitersMax} calls of this client already wait for ${describeKey(this.key)}`;
      throw new MetadError('OVERLOADED', message, { limit: 'lockWaitersMax' });
    }
    await new Promise<void>((resolve, reject) => {
      const leave = (): void => {
        this.waiters.delete(admit);
        reject(abortReason(signal));
      };
      const admit = (): void => {
        this.waiters.delete(admit);
        signal.removeEventListener('abort', leave);
        resolve();
      };
      this.waiters.add(admit);
      signal.addEventListener('abort', leave, { once: true });
    });
  }

  private admitNext(): void {
    const [admit] = this.waiters;
    if (admit !== undefined) return admit();
    this.isBusy = false;
    this.closeWatch();
    // The empty queue is kept briefly, so that the turn continues if a caller locks again at once.
    if (this.pauseMs === 0) this.remove();
    else this.cancelRemoval = this.core.clock.after(this.pauseMs, this.remove);
  }

  private async pauseAfterTurn(signal: AbortSignal): Promise<void> {
    const now = this.core.clock.monotonic();
    if (this.turnStartedAt === null || now - this.turnStartedAt < turnMs) return;
    this.turnStartedAt = null;
    await waitOrAbort(this.core.clock, Math.max(0, this.freedAt + this.pauseMs - now), signal);
  }

  private async contend(context: CoordinationContext, options: ClaimOptions): Promise<Lease> {
    const { clock, backoff, random } = this.core;
    const { signal } = options;
    for (let failures = 0; ;) {
      try {
        // The count is read before the claim, so a release during the claim's round trip is noticed.
        const seen = this.watch?.changes ?? 0;
        const sentAt = clock.monotonic();
        const lease = await tryClaim(context, this.key, options);
        if (lease !== null) {
          this.pauseMs = Math.min(pauseMsMax, pauseLatencies * (clock.monotonic() - sentAt));
          return lease;
        }
        failures = 0;
        this.turnStartedAt = null;
        await this.untilFree(context, seen, signal);
      } catch (error) {
        if (signal.aborted || !isTransient(error)) throw error;
        failures += 1;
        await waitOrAbort(clock, retryBackoffMs(backoff, failures, random, 1), signal);
      }
    }
  }

  private async untilFree(
    context: CoordinationContext,
    seen: number,
    signal: AbortSignal,
  ): Promise<void> {
    const watch = (this.watch ??= new LockWatch(context, this.key));
    while (!(await watch.until(() => watch.changes > seen && watch.isFree, signal))) {
      if ((await readHolder(context, this.key, signal)) === null) return;
    }
  }

  private closeWatch(): void {
    this.watch?.close();
    this.watch = null;
  }
}
