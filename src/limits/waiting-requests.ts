import { MetadError } from '@metad/contract';

/** A request fails after waiting for this long. A node that forwarded it waits two seconds longer. */
const waitMsMax = 10_000;
/** A queue that has not been empty for this long holds more than a burst. */
const burstMsMax = 5_000;
/** The rate of starts is averaged over this time. */
const rateWindowMs = 1_000;
/** An overload ends this long after the last refusal, when the refused callers have come back. */
const overloadMs = 15_000;
/** If a command is sent again after this time, its caller no longer expects a reply to the first. */
const abandonedAfterMs = 1_000;

const ABANDONED = new MetadError(
  'OUTCOME_UNKNOWN',
  'this request was removed from the queue, because a later one has the same commandId',
);

export interface Waiter {
  /** Null for a query or a dry run, whose retries the node cannot recognize. */
  readonly commandId: string | null;
  readonly since: number;
  readonly start: () => void;
  readonly fail: (error: MetadError) => void;
}

/**
 * The requests of one sender that wait for their turn, in order of arrival.
 *
 * The node does not know how long a caller will wait, so it takes a whole burst. A burst becomes an
 * overload when it lasts too long, or when a retry shows that callers have begun to time out. The queue
 * then takes only what it can start soon.
 */
export class WaitingRequests {
  /** Retries of begun commands, and commands that delay a renewal. They start before the others. */
  private readonly urgent = new Set<Waiter>();
  private readonly others = new Set<Waiter>();
  private readonly byCommandId = new Map<string, Waiter>();
  private occupiedSince = 0;
  private overloadedUntil = -Infinity;
  private startsPerMs = 0;
  private startsSinceReview = 0;

  /** Under overload, the queue holds only as many requests as start within `standingWaitMs`. */
  constructor(
    private readonly standingWaitMs: number,
    private reviewedAt: number,
  ) {}

  get size(): number {
    return this.urgent.size + this.others.size;
  }

  isOverloaded(now: number): boolean {
    return now < this.overloadedUntil;
  }

  /** Returns true if a further request must be refused, because it would wait too long. */
  refuses(now: number): boolean {
    if (this.size <= this.startsPerMs * this.standingWaitMs) return false;
    if (!this.isOverloaded(now) && now - this.occupiedSince < burstMsMax) return false;
    this.overloadedUntil = now + overloadMs;
    return true;
  }

  /** Counts the start of a request. The rate of starts decides how long the queue may be. */
  countStart(): void {
    this.startsSinceReview += 1;
  }

  /** Removes the earlier attempt that `retry` repeats, so that nothing runs whose caller has left. */
  removeAbandoned({ commandId, since }: Waiter): void {
    const earlier = commandId === null ? undefined : this.byCommandId.get(commandId);
    if (earlier === undefined || since - earlier.since < abandonedAfterMs) return;
    this.remove(earlier).fail(ABANDONED);
    this.overloadedUntil = since + overloadMs;
  }

  add(waiter: Waiter, isUrgent: boolean): void {
    if (this.size === 0) this.occupiedSince = waiter.since;
    (isUrgent ? this.urgent : this.others).add(waiter);
    if (waiter.commandId !== null) this.byCommandId.set(waiter.commandId, waiter);
  }

  startNext(): void {
    const [waiter] = this.urgent.size > 0 ? this.urgent : this.others;
    if (waiter !== undefined) this.remove(waiter).start();
  }

  /** Measures the rate of starts, and fails the requests that have waited for too long. */
  review(now: number, overdueError: () => MetadError): void {
    const elapsedMs = Math.max(1, now - this.reviewedAt);
    const weight = Math.min(1, elapsedMs / rateWindowMs);
    this.startsPerMs += (this.startsSinceReview / elapsedMs - this.startsPerMs) * weight;
    this.startsSinceReview = 0;
    this.reviewedAt = now;
    this.failLongWaiting(now, overdueError, waitMsMax);
  }

  /** Fails the requests that have waited for `waitedMs`, by default the limit under overload. */
  failLongWaiting(now: number, error: () => MetadError, waitedMs = this.standingWaitMs): void {
    for (const waiters of [this.urgent, this.others]) {
      for (const waiter of waiters) {
        if (now - waiter.since < waitedMs) break;
        this.remove(waiter).fail(error());
      }
    }
  }

  private remove(waiter: Waiter): Waiter {
    if (!this.urgent.delete(waiter)) this.others.delete(waiter);
    if (waiter.commandId !== null) this.byCommandId.delete(waiter.commandId);
    return waiter;
  }
}
