import { Inject, Injectable } from '@nestjs/common';
import { maxHandlerLossesPerStatusReport, type HandlerLoss } from '@metad/contract/node-report';
import type { Clock } from '@metad/foundation';
import { CLOCK } from '../common/tokens.js';

/** How long after the latest loss of a handler the health check warns of its losses. */
export const lossWarningMs = 60 * 60 * 1_000;

type FailureReason = 'error' | 'timeout';
type SkipReason = 'trimmed' | 'no_cursor';

/** Counts the committed events that the application's event handlers have lost on this node. */
@Injectable()
export class LostEventCounter {
  /** The events on which each handler has failed since the process started. */
  readonly failedEvents = new Map<string, Record<FailureReason, number>>();
  /** The log entries that were delivered to no handler since the process started. */
  readonly skippedEntries: Record<SkipReason, number> = { trimmed: 0, no_cursor: 0 };
  /** True if the node has handlers but no database, so that they receive no events at all. */
  lacksDatabase = false;
  /** Each handler's latest series of losses. A series ends after `lossWarningMs` without a loss. */
  private readonly series = new Map<HandlerLoss['handler'], HandlerLoss>();

  constructor(@Inject(CLOCK) private readonly clock: Pick<Clock, 'now'>) {}

  /** Starts a handler's counters at 0, so that Prometheus sees its first failure as an increase. */
  register(handler: string): Record<FailureReason, number> {
    const counts = this.failedEvents.get(handler) ?? { error: 0, timeout: 0 };
    this.failedEvents.set(handler, counts);
    return counts;
  }

  countFailure(handler: string, reason: FailureReason): void {
    this.register(handler)[reason] += 1;
    this.extendSeries(handler, 1);
  }

  countSkipped(reason: SkipReason, entries: number): void {
    if (entries <= 0) return;
    this.skippedEntries[reason] += entries;
    this.extendSeries(null, entries);
  }

  /** Returns the series that have not ended, the latest first. */
  recent(): HandlerLoss[] {
    return [...this.series.values()]
      .filter((loss) => this.isRecent(loss))
      .sort((a, b) => b.lastAt - a.lastAt)
      .slice(0, maxHandlerLossesPerStatusReport);
  }

  /** Continues the series of an earlier process. Call it before any loss is counted. */
  restore(losses: readonly HandlerLoss[]): void {
    for (const loss of losses) this.series.set(loss.handler, loss);
  }

  private extendSeries(handler: string | null, count: number): void {
    const now = this.clock.now();
    const latest = this.series.get(handler);
    const before = latest && this.isRecent(latest) ? latest : { count: 0, firstAt: now };
    const { firstAt } = before;
    this.series.set(handler, { handler, count: before.count + count, firstAt, lastAt: now });
  }

  private isRecent({ lastAt }: HandlerLoss): boolean {
    return this.clock.now() - lastAt < lossWarningMs;
  }
}
