import { MetadError } from '@metad/contract';
import type { ResourceLoad } from './resource-load.js';
import { burstMsMax, requestsMin, type SenderLoad } from './sender-load.js';

/** A request fails after waiting for this long. A node that forwarded it waits two seconds longer. */
const waitMsMax = 10_000;
/** The wait grows if it has risen by `riseMs` in each of the last `periods`. */
const GROWTH = { periodMs: 1_000, riseMs: 250, periods: 3 };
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
  /** Fails the request with the given error, or else with the refusal for a backlog. */
  readonly fail: (error?: MetadError) => void;
}

/**
 * The requests of one sender that wait for their turn, in order of arrival.
 *
 * The node does not know how long a caller will wait, so it takes a whole burst. It also keeps a queue of
 * steady length, which is what a fixed pool of callers produces. The sender overloads the node only if:
 *
 * - the queue still grows after the time of a burst, or would grow if a quota did not refuse the excess;
 * - a request has waited for half of the limit; or
 * - a retry shows that callers have begun to time out.
 *
 * The queue then takes only what it can start within `standingWaitMs`.
 */
export class WaitingRequests {
  /** Retries of begun commands, and commands that delay a renewal. They start before the others. */
  private readonly urgent = new Set<Waiter>();
  private readonly others = new Set<Waiter>();
  private readonly byCommandId = new Map<string, Waiter>();
  private occupiedSince = 0;
  /** The current period of `GROWTH`, with the size at its start and the growing periods just before it. */
  private period = { startedAt: -Infinity, size: 0, growingPeriods: 0 };

  constructor(
    private readonly resourceLoad: ResourceLoad,
    private readonly sender: string,
    private readonly standingWaitMs: number,
  ) {}

  get size(): number {
    return this.urgent.size + this.others.size;
  }

  get load(): SenderLoad {
    return this.resourceLoad.of(this.sender);
  }

  /** Returns true if the sender overloads the node, and a further request would wait too long. */
  isFull(now: number): boolean {
    const { load, size } = this;
    if (size < requestsMin || !load.isOverloaded(now)) return false;
    return size > load.measureRate(now) * this.standingWaitMs;
  }

  /** Removes the earlier attempt that `retry` repeats, so that nothing runs whose caller has left. */
  removeAbandoned({ commandId, since }: Waiter): void {
    const earlier = commandId === null ? undefined : this.byCommandId.get(commandId);
    if (earlier === undefined || since - earlier.since < abandonedAfterMs) return;
    this.remove(earlier).fail(ABANDONED);
    this.load.markOverloaded(since);
  }

  add(waiter: Waiter, isUrgent: boolean): void {
    if (this.size === 0) this.occupiedSince = waiter.since;
    (isUrgent ? this.urgent : this.others).add(waiter);
    if (waiter.commandId !== null) this.byCommandId.set(waiter.commandId, waiter);
    if (this.showsOverload(waiter.since)) this.load.markOverloaded(waiter.since);
  }

  startNext(): void {
    const [waiter] = this.urgent.size > 0 ? this.urgent : this.others;
    if (waiter !== undefined) this.remove(waiter).start();
  }

  /** Measures the queue's growth, and fails overdue requests. Must be called several times per second. */
  review(now: number): void {
    const { period, size } = this;
    const perMs = this.load.measureRate(now);
    if (now - period.startedAt >= GROWTH.periodMs) {
      // Sizes are compared and not waits, because the wait of a fixed pool also rises when the node slows down.
      const hasGrown = size - period.size > perMs * GROWTH.riseMs;
      const growingPeriods = hasGrown ? period.growingPeriods + 1 : 0;
      this.period = { startedAt: now, size, growingPeriods };
    }
    this.failLongWaiting(now, waitMsMax);
  }

  /** Fails the requests that have waited for `waitedMs`, by default the limit under overload. */
  failLongWaiting(now: number, waitedMs = this.standingWaitMs): void {
    for (const waiters of [this.urgent, this.others]) {
      for (const waiter of waiters) {
        if (now - waiter.since < waitedMs) break;
        this.remove(waiter).fail();
      }
    }
  }

  private showsOverload(now: number): boolean {
    if (now - this.occupiedSince < burstMsMax) return false;
    if (this.period.growingPeriods >= GROWTH.periods || this.load.exceedsLimit(now)) return true;
    const [oldest] = this.others;
    return oldest !== undefined && now - oldest.since >= waitMsMax / 2;
  }

  private remove(waiter: Waiter): Waiter {
    if (!this.urgent.delete(waiter)) this.others.delete(waiter);
    if (waiter.commandId !== null) this.byCommandId.delete(waiter.commandId);
    return waiter;
  }
}
