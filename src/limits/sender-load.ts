import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';

/** An excess that lasts longer than this is no longer a burst. */
export const burstMsMax = 5_000;
/** An overload, and a narrowed limit, end this long after their last cause. */
const overloadMs = 10_000;
/** The rate of completions is averaged over this time. */
const rateWindowMs = 1_000;
/** Under overload, a sender may always have this many requests. */
export const requestsMin = 64;
/** A narrowed limit grows by one slot for this many completions. */
const completionsPerSlot = 8;
const retryAfterMsMin = 250;
/** Beyond this delay, the callers are spread around it, because their turns would be too far away. */
const scheduleMsMax = 20_000;
/** How fast refused callers return, per completed request and at least per millisecond. */
const RETURNS = {
  // In the first second of refusals, the rate of completions may still be that of an idle node. A high
  // `perMsMin` keeps the refused callers from being sent away for too long.
  onset: { perCompletion: 1.2, perMsMin: 1 },
  // Refused callers return slightly faster than requests complete, so that the node stays busy until
  // the burst is done. If they returned much faster, most of them would be refused again.
  burst: { perCompletion: 1.2, perMsMin: 0.25 },
  // Most of these callers are refused again, which must not take much of the node's time.
  lasting: { perCompletion: 0.3, perMsMin: 0.05 },
};

function phaseAfter(refusingMs: number): keyof typeof RETURNS {
  if (refusingMs < rateWindowMs) return 'onset';
  return refusingMs < burstMsMax ? 'burst' : 'lasting';
}

/** Something of which a node has a limited amount. */
export interface Resource {
  /** The plural name of the requests that use the resource, such as `commands`. */
  readonly name: string;
  /** The work of a request relative to a command. Costlier requests are retried later. */
  readonly cost: number;
  countRefusal(namespace: string, limit: string): void;
}

/** The limit for which a request is refused. */
export interface ExceededLimit {
  readonly code?: 'OVERLOADED' | 'RATE_LIMITED';
  readonly message: string;
  readonly limit: string;
  readonly max?: number;
  /** Replaces the retry schedule, for a limit that knows when it will have room. */
  readonly retryAfterMs?: number;
}

/**
 * The load of one sender on one resource: its rate of completions, whether it overloads the resource, and
 * the schedule of its retries. All stages that guard the resource share this state and get their refusals
 * from it. A sender is a namespace, except in the `QueryQueue`, where it is a client.
 */
export class SenderLoad {
  private completedPerMs = 0;
  private completedSinceMeasurement = 0;
  private measuredAt: number;
  private overloadedUntil = -Infinity;
  private narrowed: { slots: number; readonly endsAt: number } | null = null;
  private exceededLimitAt = -Infinity;
  private refusingSince = -Infinity;
  private scheduledUntil = -Infinity;
  private unscheduledRefusals = 0;

  constructor(
    private readonly resource: Resource,
    private readonly clock: Pick<Clock, 'monotonic'>,
  ) {
    this.measuredAt = clock.monotonic();
  }

  countCompletion(): void {
    this.completedSinceMeasurement += 1;
    if (this.narrowed !== null) this.narrowed.slots += 1 / completionsPerSlot;
  }

  /** Returns the recent number of completions per millisecond. */
  measureRate(now = this.clock.monotonic()): number {
    const elapsedMs = now - this.measuredAt;
    if (elapsedMs > 0) {
      const latest = this.completedSinceMeasurement / elapsedMs;
      this.completedPerMs += (latest - this.completedPerMs) * Math.min(1, elapsedMs / rateWindowMs);
      this.completedSinceMeasurement = 0;
      this.measuredAt = now;
    }
    return this.completedPerMs;
  }

  /**
   * Begins or prolongs an overload, during which the sender's queue is kept short. The resulting refusals
   * do not prolong it. Callers that ignore `retryAfterMs` would otherwise be refused for ever after one stall.
   */
  markOverloaded(now: number): void {
    this.overloadedUntil = now + overloadMs;
  }

  isOverloaded(now: number): boolean {
    return now < this.overloadedUntil;
  }

  /** Returns true if a fixed limit, such as a quota, has just refused the sender. */
  exceedsLimit(now: number): boolean {
    return now - this.exceededLimitAt < rateWindowMs;
  }

  /** For a while, limits the sender to `slots`. */
  narrow(slots: number): void {
    this.narrowed = {
      slots: Math.max(requestsMin, slots),
      endsAt: this.clock.monotonic() + overloadMs,
    };
  }

  /** The limit that `narrow` has set, or infinity. */
  get slotsMax(): number {
    if (this.narrowed !== null && this.clock.monotonic() >= this.narrowed.endsAt)
      this.narrowed = null;
    return this.narrowed?.slots ?? Infinity;
  }

  /** Returns true if no stage is queueing, limiting or refusing the sender, so that its state can be dropped. */
  isIdle(now: number): boolean {
    const usedUntil = Math.max(this.measuredAt, this.overloadedUntil, this.scheduledUntil);
    return now > usedUntil + rateWindowMs && this.slotsMax === Infinity;
  }

  /** Counts the refusal of a request that exceeds a fixed limit, and returns its error. */
  refuse(namespace: string, exceeded: ExceededLimit): MetadError {
    this.exceededLimitAt = this.clock.monotonic();
    return this.createRefusal(namespace, exceeded);
  }

  /** Counts the refusal of a request that would wait too long, and returns its error. */
  refuseBacklog(namespace: string, sender = `the namespace ${namespace}`): MetadError {
    const message = `${sender} sends this node more ${this.resource.name} than it can finish in time; retry later`;
    return this.createRefusal(namespace, { message, limit: 'backlog' });
  }

  private createRefusal(
    namespace: string,
    { code = 'OVERLOADED', message, retryAfterMs, ...details }: ExceededLimit,
  ): MetadError {
    this.resource.countRefusal(namespace, details.limit);
    retryAfterMs ??= this.scheduleRetry();
    return new MetadError(code, message, { namespace, ...details, retryAfterMs });
  }

  /**
   * Returns the time for which a refused caller should wait. A refusal is cheap but not free, so with a
   * fixed delay, the retries of enough callers would take all of a node's time. Each caller therefore gets
   * the next free turn in a schedule whose pace follows the sender's completions.
   */
  private scheduleRetry(): number {
    const now = this.clock.monotonic();
    if (now > this.scheduledUntil + rateWindowMs) this.refusingSince = now;
    const { perCompletion, perMsMin } = RETURNS[phaseAfter(now - this.refusingSince)];
    const perMs = Math.max(perMsMin / this.resource.cost, perCompletion * this.measureRate(now));
    const turn = Math.max(now + retryAfterMsMin, this.scheduledUntil + 1 / perMs);
    this.scheduledUntil = Math.min(turn, now + scheduleMsMax);
    if (turn === this.scheduledUntil) return Math.round(turn - now);
    // Some delays stay short, because a caller whose time limit a delay exceeds calls again at once.
    this.unscheduledRefusals += 1;
    return Math.round(scheduleMsMax * (0.25 + 0.015 * (this.unscheduledRefusals % 100)));
  }
}
