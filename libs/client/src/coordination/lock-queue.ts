import { MetadError } from '@metad/contract';
import { abortReason, waitOrAbort } from '../call/abort.js';
import { retryBackoffMs } from '../call/backoff.js';
import type { ClientCore } from '../client-core.js';
import { tryClaim, type ClaimOptions, type QueuePlace } from './claim.js';
import type { CoordinationContext } from './context.js';
import { isTransient } from './errors.js';
import { describeKey, type Lease, type LockKey } from './lease.js';
import { LockWatch } from './lock-watch.js';
import { mayHaveLockQueue } from './queue-support.js';

/** Maximum number of calls of one client that wait for the same lock. */
export const lockWaitersMax = 16_384;
/** Time for which a client may keep taking a lock again before it lets other clients go first. */
export const turnMs = 500;
/** The length of the pause in which other clients go first, as a multiple of a claim's latency. */
const pause = { latencies: 4, minMs: 20, maxMs: 250 };
/** Time for which a holder keeps its watch open, in case it releases the lock and waits again. */
const watchKeptMs = 1_000;

/** The queues of each client, by namespace and lock key. */
const queuesByClient = new WeakMap<ClientCore, Map<string, LockQueue>>();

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
 * waits in the cluster's queue, and it stays first until its lease ends. If it gives up, the next
 * caller inherits its place; otherwise a backlog of callers with timeouts would never be served.
 *
 * A cluster below feature level 4 has no queue, so the first caller watches the lock and claims it
 * when it is free. A client that releases a lock learns of the release before any watcher does, and
 * would win every race for the next claim. Two rules prevent starvation in such a cluster:
 * - A client that had to wait for the lock does not claim it again until another client has had the
 *   lock, or a short pause has passed.
 * - A client that has kept taking the lock for `turnMs` makes the whole pause. This rule admits
 *   waiters that the client has never met, and waiters with slower watches.
 */
class LockQueue {
  private readonly waiters = new Set<() => void>();
  private isBusy = false;
  private readonly place: QueuePlace = { ticket: undefined, answered: Promise.resolve() };
  private watch: LockWatch | null = null;
  /** True if the latest acquisition found another client holding the lock. */
  private isContended = false;
  /** The monotonic time of the first acquisition since the last whole pause. */
  private turnStartedAt: number | null = null;
  private lastFence = 0;
  private pauseMs = 0;
  /** The monotonic time at which the pause after the latest lease ends. */
  private pauseEndsAt = -Infinity;
  private cancelRemoval = (): void => {};

  constructor(
    private readonly core: ClientCore,
    private readonly key: LockKey,
    private readonly remove: () => void,
  ) {}

  async acquire(context: CoordinationContext, options: ClaimOptions): Promise<Lease> {
    await this.becomeFirst(options.signal);
    try {
      const lease = await this.contend(context, options);
      this.place.ticket = undefined;
      this.admitNextAfter(lease);
      return lease;
    } catch (error) {
      if (this.watch?.hasFailed === true) this.closeWatch();
      if (this.waiters.size === 0) this.admitNext();
      else void this.place.answered.then(() => this.admitNext());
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

  private admitNextAfter(lease: Lease): void {
    const { clock } = this.core;
    this.turnStartedAt ??= clock.monotonic();
    this.lastFence = lease.fence;
    const cancelClose = this.watch && clock.after(watchKeptMs, () => this.closeWatch());
    void lease.ended.then(() => {
      cancelClose?.();
      this.pauseEndsAt = clock.monotonic() + this.pauseMs;
      this.admitNext();
    });
  }

  private admitNext(): void {
    const [admit] = this.waiters;
    if (admit !== undefined) return admit();
    this.isBusy = false;
    const remove = (): void => {
      this.closeWatch();
      this.remove();
    };
    // The empty queue is kept during the pause, which also applies to a caller that arrives then.
    const leftMs = this.pauseEndsAt - this.core.clock.monotonic();
    if (leftMs > 0) this.cancelRemoval = this.core.clock.after(leftMs, remove);
    else remove();
  }

  private async contend(context: CoordinationContext, options: ClaimOptions): Promise<Lease> {
    const { clock, backoff, random } = this.core;
    const { signal } = options;
    this.isContended = await this.letOthersGoFirst(context, signal);
    // The number of changes that the watch had received before the lock was last found to be held.
    let heldAfter = this.isContended ? 0 : null;
    for (let failures = 0; ;) {
      try {
        if (heldAfter !== null) await this.untilFree(context, heldAfter, signal);
        if (mayHaveLockQueue(this.core)) this.closeWatch();
        // The count is read before the claim, so a release during the claim's round trip is noticed.
        const changes = this.watch?.changes ?? 0;
        const sentAt = clock.monotonic();
        const lease = await tryClaim(context, this.key, options, this.place);
        if (lease !== null) {
          this.pauseMs = mayHaveLockQueue(this.core) ? 0 : pauseMsFor(clock.monotonic() - sentAt);
          return lease;
        }
        failures = 0;
        heldAfter = changes;
        this.isContended = true;
      } catch (error) {
        if (signal.aborted || !isTransient(error)) throw error;
        failures += 1;
        heldAfter = null;
        if (this.watch?.hasFailed === true) this.closeWatch();
        await waitOrAbort(clock, retryBackoffMs(backoff, failures, random, 1), signal);
      }
    }
  }

  /** Makes the pause after a release. Returns true if another client was seen to take the lock. */
  private async letOthersGoFirst(
    context: CoordinationContext,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock } = this.core;
    const leftMs = this.pauseEndsAt - clock.monotonic();
    if (leftMs <= 0 || clock.monotonic() - (this.turnStartedAt ?? 0) >= turnMs) {
      this.turnStartedAt = null;
      await waitOrAbort(clock, Math.max(0, leftMs), signal);
      return (this.watch?.highestFence ?? 0) > this.lastFence;
    }
    if (!this.isContended) return false;
    const watch = (this.watch ??= new LockWatch(context, this.key));
    return watch.until(() => watch.highestFence > this.lastFence, signal, leftMs);
  }

  private async untilFree(
    context: CoordinationContext,
    seen: number,
    signal: AbortSignal,
  ): Promise<void> {
    const watch = (this.watch ??= new LockWatch(context, this.key));
    while (!(await watch.until(() => watch.changes > seen && watch.isFree, signal))) {
      if ((await watch.readHolder(signal)) === null) return;
    }
  }

  private closeWatch(): void {
    this.watch?.close();
    this.watch = null;
  }
}

/** Returns the length of a pause. A test's manual clock measures no latency, and gets no pause. */
function pauseMsFor(latencyMs: number): number {
  if (latencyMs === 0) return 0;
  return Math.min(pause.maxMs, Math.max(pause.minMs, pause.latencies * latencyMs));
}
