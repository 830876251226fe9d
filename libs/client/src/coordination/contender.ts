import { waitOrAbort } from '../call/abort.js';
import { retryBackoffMs } from '../call/backoff.js';
import type { ClaimOptions } from './claim.js';
import type { CoordinationContext } from './context.js';
import { isCausedByAbort, reportError, type ErrorListener } from './errors.js';
import { describeKey, type Lease, type LockKey } from './lease.js';
import { acquire } from './lock-queue.js';

/** Delay before a contender competes again after an error. Other contenders go first meanwhile. */
export const errorBackoff = { baseMs: 200, capMs: 10_000 };

export interface ContenderOptions extends Omit<ClaimOptions, 'signal'> {
  /** Names the contender in process warnings, for example `election scheduler`. */
  readonly subject: string;
  readonly onError?: ErrorListener | undefined;
  /** The handle whose `close()` must not wait when the handler itself calls it. */
  readonly handle: object;
  /** Replaces the function that waits for the lock and claims it. */
  readonly acquire?: typeof acquire;
}

/**
 * Competes for one lock record until `stop` is called, and runs the handler for each acquisition.
 *
 * - A handler that returns keeps the lock until its signal aborts.
 * - A handler that throws gives up the lock, and the contender competes again after a delay.
 * - The lock is released only after the handler has ended, and two calls never overlap.
 * - After `stop`, renewals continue for at most `closeTimeoutMs`, so a slow handler keeps the lock
 *   and the lock of a handler that hangs expires.
 */
export class Contender {
  private readonly stopping = new AbortController();
  private current: Lease | null = null;
  private readonly stopped: Promise<void>;

  constructor(
    private readonly context: CoordinationContext,
    private readonly key: LockKey,
    private readonly options: ContenderOptions,
    private readonly handler: (lease: Lease) => unknown,
  ) {
    this.stopped = this.compete();
  }

  /** The lease that the contender holds, or null if it has none whose signal is live. */
  get lease(): Lease | null {
    const lease = this.current;
    return lease?.signal.aborted === false ? lease : null;
  }

  /**
   * Aborts the handler's signal and stops competing. Resolves after the handler has ended and the
   * lock is released, without a time limit. Never rejects.
   */
  stop(reason: Error): Promise<void> {
    this.stopping.abort(reason);
    const { closeTimeoutMs } = this.context.core.handles;
    this.current?.drain(reason, closeTimeoutMs, () => {
      const message = `the handler for ${describeKey(this.key)} is still running ${closeTimeoutMs} ms after its signal aborted (closeTimeoutMs); its lock is left to expire`;
      reportError(this.options.subject, new Error(message), this.options.onError);
    });
    return this.stopped;
  }

  private async compete(): Promise<void> {
    const { clock, random } = this.context.core;
    const { signal } = this.stopping;
    let failures = 0;
    while (!signal.aborted) {
      let startedAt: number | null = null;
      try {
        const take = this.options.acquire ?? acquire;
        const lease = await take(this.context, this.key, { ...this.options, signal });
        startedAt = clock.monotonic();
        await this.hold(lease);
        failures = 0;
      } catch (error) {
        if (isCausedByAbort(error, signal)) return;
        reportError(this.options.subject, error, this.options.onError);
        const ranLong = startedAt !== null && clock.monotonic() - startedAt > errorBackoff.capMs;
        failures = ranLong ? 1 : failures + 1;
        const delayMs = retryBackoffMs(errorBackoff, failures, random, errorBackoff.baseMs);
        // The wait rejects only when the contender is stopped, which also ends the loop.
        await waitOrAbort(clock, delayMs, signal).catch(() => {});
      }
    }
  }

  private async hold(lease: Lease): Promise<void> {
    const { signal } = lease;
    this.current = lease;
    try {
      if (this.stopping.signal.aborted || signal.aborted) return;
      const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve));
      await this.context.core.handles.runHandler([this.options.handle], () => this.handler(lease));
      await aborted;
    } catch (error) {
      if (!isCausedByAbort(error, signal)) throw error;
    } finally {
      await lease.release();
      this.current = null;
    }
  }
}
