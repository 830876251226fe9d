import { Inject, Injectable } from '@nestjs/common';
import { invalidFieldError, type TrimmedHistory, type TrimReply } from '@metad/contract';
import { formatIsoTime, parseRfc3339Time } from '@metad/eventsourcing';
import { type Clock, type PartitionId, mapInGroups } from '@metad/foundation';
import type { Horizon } from '@metad/state-machine';
import { CLOCK } from '../../common/tokens.js';
import { PartitionDirectory } from '../../consensus/state/partition-directory.js';
import { HistoryInspector, type HorizonMove } from './history-inspector.js';
import {
  HistoryRowCounter,
  historyRowsOf,
  type HistoryRowsByPartition,
} from './history-row-counter.js';
import type { TrimBody } from './request-schemas.js';
import { RetentionEntrySender } from './retention-entry-sender.js';

/** Time limit for finding a point in time in the logs of all partitions. */
const searchMs = 10_000;

/** Moves the horizons of all partitions once, independently of the retention policy. */
@Injectable()
export class HistoryTrimService {
  constructor(
    private readonly directory: PartitionDirectory,
    private readonly inspector: HistoryInspector,
    private readonly counter: HistoryRowCounter,
    private readonly sender: RetentionEntrySender,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  async trim({ before, upTo, dryRun }: TrimBody): Promise<TrimReply> {
    const time = before === 'now' ? null : this.parsePastTime(before);
    const partitions = this.directory.map().partitions();
    const limits = upTo && new Map(upTo.map(({ partition, horizon }) => [partition, horizon]));
    const endsAt = this.clock.monotonic() + searchMs;
    const plans = await mapInGroups(partitions, async (partition) => {
      const limit = limits === undefined ? null : (limits.get(partition) ?? 0);
      return { partition, ...(await this.inspector.planTrim(partition, time, limit, endsAt)) };
    });
    const complete = plans.every(({ isComplete }) => isComplete);
    const counted = await this.counter.upTo(
      new Map(plans.map(({ partition, horizon }) => [partition, horizon.index])),
    );
    const moving = plans.filter(
      ({ horizon, horizonBefore }) => horizon.index > horizonBefore.index,
    );
    const results = await this.sender.sendAll(
      (dryRun ? [] : moving).map(({ partition, horizon }) => ({
        partition,
        entry: { type: 'trim', through: horizon },
      })),
    );
    const items = plans.map((plan) =>
      describeMove(plan.partition, results.get(plan.partition) ?? plan, counted),
    );
    const targets = dryRun ? [] : items.map(({ partition, horizon }) => ({ partition, horizon }));
    return { dryRun, items, complete, targets };
  }

  private parsePastTime(text: string): number {
    const time = parseRfc3339Time(text);
    if (time === null) {
      throw invalidFieldError('before', 'must be now, or a time such as 2026-01-31T00:00:00Z');
    }
    const now = Math.floor(this.clock.now());
    if (time <= now) return time;
    const reason = `is in the future (the node's clock shows ${formatIsoTime(now)}); use now to remove all history`;
    throw invalidFieldError('before', reason);
  }
}

/** Describes the history that a move of a partition's horizon removes. */
export function describeMove(
  partition: PartitionId,
  { horizonBefore, horizon }: HorizonMove,
  counted: HistoryRowsByPartition,
): TrimmedHistory {
  const entries = horizon.index - horizonBefore.index;
  const moved = { partition, horizon: horizon.index, entries };
  if (entries === 0) return { ...moved, historyRows: 0, from: null, to: null };
  const { historyRows, from } = historyRowsOf(counted, partition);
  return {
    ...moved,
    historyRows,
    from: from ?? timeOfHorizon(horizonBefore),
    to: timeOfHorizon(horizon),
  };
}

/** Returns the time of a horizon, or null if no entry up to the horizon has a timestamp. */
export const timeOfHorizon = ({ at }: Horizon): string | null =>
  at === 0 ? null : formatIsoTime(at);
