import type { Clock } from '@metad/foundation';

const retryAfterMsMin = 250;
/** Beyond this delay, the callers are spread around it, because their turns would be too far away. */
const scheduleMsMax = 20_000;
/** The rate of completions is measured over this time. */
const periodMs = 1_000;
/** Refusals that last longer than this belong to an overload and not to a burst. */
const burstMsMax = 5_000;
/** How fast refused callers return, per completed request and at least per millisecond. */
const RETURNS = {
  // In the first second of refusals, the rate of completions may still be that of an idle node. A high
  // `perMsMin` keeps the refused callers from being sent away for too long.
  onset: { perCompletion: 1.2, perMsMin: 1 },
  // Refused callers return slightly faster than requests complete, so that the node stays busy until
  // the burst is done. If they returned much faster, most of them would be refused again.
  burst: { perCompletion: 1.2, perMsMin: 0.25 },
  // Most of these callers are refused again, which must not take much of the node's time.
  overload: { perCompletion: 0.3, perMsMin: 0.05 },
};

function phaseAfter(refusingMs: number): keyof typeof RETURNS {
  if (refusingMs < periodMs) return 'onset';
  return refusingMs < burstMsMax ? 'burst' : 'overload';
}

/**
 * Chooses the `retryAfterMs` of refusals. A refusal is cheap but not free, so with a fixed delay, the
 * retries of enough callers would take all of a node's time. Each refused caller therefore gets the next
 * free turn in a schedule whose pace follows the completed requests.
 */
export class RetryPacer {
  private scheduledUntil = -Infinity;
  private refusingSince = -Infinity;
  private refusals = 0;
  private period = { startedAt: -Infinity, completed: 0 };
  private completedPerMs = 0;

  /** `cost` is the work of a request relative to a command. Costlier requests are retried later. */
  constructor(
    private readonly clock: Pick<Clock, 'monotonic'>,
    private readonly cost = 1,
  ) {}

  countCompletion(): void {
    this.period.completed += 1;
  }

  /** Returns the recent number of completions per millisecond. */
  measureRate(): number {
    const now = this.clock.monotonic();
    const { startedAt, completed } = this.period;
    if (now - startedAt >= periodMs) {
      this.completedPerMs = completed / (now - startedAt);
      this.period = { startedAt: now, completed: 0 };
    }
    return this.completedPerMs;
  }

  /** Counts a refusal, and returns the time for which its caller should wait. */
  countRefusal(): number {
    const now = this.clock.monotonic();
    if (now > this.scheduledUntil + periodMs) this.refusingSince = now;
    const { perCompletion, perMsMin } = RETURNS[phaseAfter(now - this.refusingSince)];
    const gapMs = 1 / Math.max(perMsMin / this.cost, perCompletion * this.measureRate());
    const turn = Math.max(now + retryAfterMsMin, this.scheduledUntil + gapMs);
    this.scheduledUntil = Math.min(turn, now + scheduleMsMax);
    if (turn === this.scheduledUntil) return Math.round(turn - now);
    // Some delays stay short, because a caller whose time limit a delay exceeds calls again at once.
    this.refusals += 1;
    return Math.round(scheduleMsMax * (0.25 + 0.015 * (this.refusals % 100)));
  }
}
