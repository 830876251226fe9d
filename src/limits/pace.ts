import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';

/** What a namespace may begin ahead of its pace: timers are not exact, clients send in bursts. */
const aheadMs = 100;
/** Nobody waits for longer. */
const waitMsMax = 2_000;
/** With more namespaces than this, those that have rested are forgotten. */
const rememberedMin = 1_000;

interface PaceLimits {
  /** What is paced, in the plural: `commands`. */
  readonly name: string;
  /** The field of a namespace's quota that limits them. */
  readonly quota: string;
  /** How many a namespace may begin a second. */
  readonly of: (namespace: string) => number;
}

/**
 * Lets each namespace begin so many things a second. What comes sooner waits for its turn, and what
 * would wait too long is refused after that time, not before: a client that repeats its request at
 * once would cost more than the work that it is refused. Who waits must be counted elsewhere.
 */
export class Pace {
  /** By namespace, when the next would begin if all came evenly. */
  private readonly nextAt = new Map<string, number>();
  private remembered = rememberedMin;

  constructor(
    private readonly limits: PaceLimits,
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
      return this.sleep(waitMsMax).then(() => Promise.reject(this.refusal(namespace, perSecond)));
    }
    if (this.nextAt.size >= this.remembered) this.forget(now);
    this.nextAt.set(namespace, nextAt + 1_000 / perSecond);
    return waitMs <= 0 ? null : this.sleep(Math.ceil(waitMs));
  }

  private sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.clock.after(ms, resolve));
  }

  private forget(now: number): void {
    for (const [namespace, at] of this.nextAt) if (at <= now) this.nextAt.delete(namespace);
    this.remembered = Math.max(rememberedMin, this.nextAt.size * 2);
  }

  private refusal(namespace: string, max: number): MetadError {
    const { name, quota } = this.limits;
    const message = `${namespace} may send a node ${max} ${name} a second (quota ${quota})`;
    const details = { namespace, limit: quota, max, retryAfterMs: waitMsMax };
    return new MetadError('RATE_LIMITED', message, details);
  }
}
