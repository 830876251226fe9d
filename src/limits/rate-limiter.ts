import type { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import type { ResourceLoad } from './resource-load.js';

/**
 * Burst allowance: an operation may start this many milliseconds before the time that the rate
 * limit assigns to it. This also absorbs timer imprecision.
 */
const aheadMs = 100;
/** Maximum time that a request waits for the rate limiter. */
const waitMsMax = 2_000;
/** The rate limiter starts to discard the state of idle namespaces once it tracks this many. */
const rememberedMin = 1_000;

interface RateLimiterOptions {
  /** The field of a namespace's quota that sets the rate limit. */
  readonly quota: string;
  /** Returns the number of operations per second that a namespace may start. */
  readonly of: (namespace: string) => number;
}

/**
 * Limits the number of operations that each namespace may start per second, by delaying operations
 * that exceed the rate. If the delay would exceed the maximum, the operation is rejected. The
 * rejection is itself delayed, to slow down clients that retry immediately. The caller must limit
 * the number of waiting operations.
 */
export class RateLimiter {
  /**
   * For each namespace, the earliest time at which the rate limit allows its next operation, not
   * counting the burst allowance.
   */
  private readonly nextAt = new Map<string, number>();
  /** The delayed operations of each namespace that has any, in order of arrival. */
  private readonly waiting = new Map<string, (() => void)[]>();
  private remembered = rememberedMin;

  constructor(
    private readonly load: ResourceLoad,
    private readonly limits: RateLimiterOptions,
    private readonly clock: Pick<Clock, 'monotonic' | 'after'>,
  ) {}

  /**
   * Returns null if the operation may start now. Otherwise returns a promise that resolves when its
   * turn has come, or rejects with RATE_LIMITED.
   */
  wait(namespace: string): Promise<void> | null {
    const now = this.clock.monotonic();
    const perSecond = this.limits.of(namespace);
    const nextAt = Math.max(this.nextAt.get(namespace) ?? 0, now);
    const waitMs = nextAt - aheadMs - now;
    if (perSecond === 0 || waitMs > waitMsMax) {
      return this.sleep(waitMsMax).then(() =>
        Promise.reject(this.rateLimitedError(namespace, perSecond)),
      );
    }
    if (this.nextAt.size >= this.remembered) this.forget(now);
    this.nextAt.set(namespace, nextAt + 1_000 / perSecond);
    if (waitMs <= 0 && !this.waiting.has(namespace)) return null;
    return this.waitInOrder(namespace, Math.max(0, Math.ceil(waitMs)));
  }

  /** Timers can fire late and out of order, so each one starts the oldest operation instead of its own. */
  private waitInOrder(namespace: string, ms: number): Promise<void> {
    const queue = this.waiting.get(namespace) ?? [];
    this.waiting.set(namespace, queue);
    this.clock.after(ms, () => {
      queue.shift()?.();
      if (queue.length === 0) this.waiting.delete(namespace);
    });
    return new Promise((resolve) => queue.push(resolve));
  }

  private sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.clock.after(ms, resolve));
  }

  private forget(now: number): void {
    for (const [namespace, at] of this.nextAt) if (at <= now) this.nextAt.delete(namespace);
    this.remembered = Math.max(rememberedMin, this.nextAt.size * 2);
  }

  private rateLimitedError(namespace: string, max: number): MetadError {
    const { quota } = this.limits;
    const message = `namespace ${namespace} exceeds its limit of ${max} ${this.load.name} per second on a node (quota ${quota})`;
    return this.load.of(namespace).refuse(namespace, {
      code: 'RATE_LIMITED',
      message,
      limit: quota,
      max,
      retryAfterMs: waitMsMax,
    });
  }
}
