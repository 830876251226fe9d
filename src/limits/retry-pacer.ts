import type { Clock } from '@metad/foundation';

const retryAfterMsMin = 250;
const retryAfterMsMax = 10_000;
/** The delay is adjusted at most this often. */
const periodMs = 500;
/** The number of refusals for each completed request at which the delay stops growing. */
const refusalsPerCompletion = 0.5;
/** Refusals at this rate cost a node too little to be worth a longer delay. */
const harmlessRefusalsPerMs = 0.02;

/**
 * Chooses the `retryAfterMs` of refusals. A refusal is cheap but not free, so with a fixed delay, the
 * retries of enough callers would take all of a node's time. The delay therefore grows until the
 * refusals are a fraction of the completed requests.
 */
export class RetryPacer {
  private delayMs = retryAfterMsMin;
  private period = { startedAt: -Infinity, completed: 0, refused: 0 };

  constructor(private readonly clock: Pick<Clock, 'monotonic'>) {}

  /** A request that costs as much as several others counts as that many. */
  countCompletion(count = 1): void {
    this.period.completed += count;
  }

  /** Counts a refusal, and returns the time for which its caller should wait. */
  countRefusal(): number {
    const now = this.clock.monotonic();
    if (now - this.period.startedAt >= periodMs) this.adjust(now);
    this.period.refused += 1;
    // Callers that were refused together would otherwise return together.
    const spread = (this.period.refused % 100) / 100 + 0.5;
    return Math.round(retryAfterMsMin + (this.delayMs - retryAfterMsMin) * spread);
  }

  private adjust(now: number): void {
    const { startedAt, completed, refused } = this.period;
    const elapsedMs = now - startedAt;
    const wanted = completed * refusalsPerCompletion + elapsedMs * harmlessRefusalsPerMs;
    // A new delay shows its effect only as callers return. A full correction would therefore overshoot,
    // and a lack of refusals says little until the delay has passed.
    const factor = Math.max(Math.sqrt(refused / wanted), 0.5 ** (elapsedMs / this.delayMs));
    const delayMs = this.delayMs * factor;
    this.delayMs = Math.min(retryAfterMsMax, Math.max(retryAfterMsMin, delayMs));
    this.period = { startedAt: now, completed: 0, refused: 0 };
  }
}
