import { Inject, Injectable } from '@nestjs/common';
import { maxHandlerLossesPerStatusReport, type HandlerLoss } from '@metad/contract/node-report';
import type { Clock } from '@metad/foundation';
import { CLOCK } from '../common/tokens.js';

/** How long after the latest loss the health check warns of the losses. */
export const lossWarningMs = 60 * 60 * 1_000;

type SkipReason = 'trimmed' | 'no_cursor';

/** Counts the committed events that the application's event handlers have lost on this node. */
@Injectable()
export class LostEventCounter {
  /** The log entries that were delivered to no handler since the process started. */
  readonly skippedEntries: Record<SkipReason, number> = { trimmed: 0, no_cursor: 0 };
  /** True if the node has handlers but no database, so that they receive no events at all. */
  lacksDatabase = false;
  /**
   * The latest series of losses, which ends after `lossWarningMs` without a loss. Only the file of an
   * earlier release has a series for a single handler.
   */
  private readonly series = new Map<HandlerLoss['handler'], HandlerLoss>();

  constructor(@Inject(CLOCK) private readonly clock: Pick<Clock, 'now'>) {}

  countSkipped(reason: SkipReason, entries: number): void {
    if (entries <= 0) return;
    this.skippedEntries[reason] += entries;
    this.extendSeries(entries);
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

  private extendSeries(count: number): void {
    const now = this.clock.now();
    const latest = this.series.get(null);
    const before = latest && this.isRecent(latest) ? latest : { count: 0, firstAt: now };
    const { firstAt } = before;
    this.series.set(null, { handler: null, count: before.count + count, firstAt, lastAt: now });
  }

  private isRecent({ lastAt }: HandlerLoss): boolean {
    return this.clock.now() - lastAt < lossWarningMs;
  }
}
