import { setImmediate as nextTurn } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { formatIsoTime } from '@metad/eventsourcing';
import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import { decodeStateMachineEntry, type Horizon } from '@metad/state-machine';
import { LOG_REPLAY_DEPENDENCIES, type LogReplayDependencies } from '../../events/replay-ports.js';
import { lowestReplayableIndex } from '../../events/partition-log-replay.js';

const readBytesMax = 256 * 1024;
/** A leader's two clocks may disagree by this much through rounding and small corrections. */
const clockToleranceMs = 1_000;

export interface HorizonQuery {
  readonly partition: PartitionId;
  /** The partition's current horizon. */
  readonly horizon: Horizon;
  /** The highest index that the new horizon may have. */
  readonly last: LogIndex;
  /** Only entries that were written before this time may be removed. */
  readonly before: number;
  /** The time, on this node's monotonic clock, at which the search stops. */
  readonly endsAt: number;
}

export interface FoundHorizon {
  readonly horizon: Horizon;
  /** False if the search stopped at its time limit, so that a later horizon may also qualify. */
  readonly isComplete: boolean;
}

/**
 * Finds the horizon that removes the entries written before a given time. Timestamps come from the
 * leaders' wall clocks, which may have been wrong, so the search errs on the side of keeping history:
 *
 * - It reads the log in order and stops at the first entry that is too recent. A binary search
 *   could skip that entry.
 * - Within a term, it also stops if the leader's monotonic clock shows that an entry is too recent.
 * - An entry whose timestamp went backward is removed only together with a later, plausible entry.
 *
 * If removed entries came from a leader whose clock was ahead, questions about the past fail for
 * all times up to the timestamps of those entries.
 */
@Injectable()
export class HorizonSearch {
  constructor(@Inject(LOG_REPLAY_DEPENDENCIES) private readonly ports: LogReplayDependencies) {}

  /** Throws POSITION_COMPACTED if no node holds the entries of the requested time any longer. */
  async find(query: HorizonQuery): Promise<FoundHorizon> {
    const { partition, horizon, last, before } = query;
    if (horizon.index >= last || horizon.at >= before) return { horizon, isComplete: true };
    const isKept =
      (await this.ports.log.read(partition, asLogIndex(horizon.index + 1), 1)) !== null;
    const start = isKept ? horizon.index : await lowestReplayableIndex(this.ports, partition, last);
    const found = await this.scan(query, start);
    if (isKept || found.horizon.index > horizon.index) return found;
    const message =
      `cannot find ${formatIsoTime(before)} in the log of partition ${partition}, because the ` +
      `entries up to index ${start} are no longer archived; choose a later time, or now`;
    throw new MetadError('POSITION_COMPACTED', message, { partition });
  }

  private async scan(query: HorizonQuery, start: number): Promise<FoundHorizon> {
    const { partition, last, before, endsAt } = query;
    let { horizon } = query;
    let previous = { term: 0, monotonic: 0, time: 0 };
    for (let next = start + 1; next <= last;) {
      const entries = await this.ports.log.read(partition, asLogIndex(next), readBytesMax);
      if (entries === null || entries.length === 0) return { horizon, isComplete: false };
      for (const { index, term, kind, data } of entries) {
        if (index > last) break;
        if (kind !== 'command') continue;
        const { time, monotonic } = decodeStateMachineEntry(data, false);
        const elapsedMs = term === previous.term ? monotonic - previous.monotonic : 0;
        previous = { term, monotonic, time: Math.max(time, previous.time + elapsedMs) };
        const isRecent = time >= before || previous.time - clockToleranceMs >= before;
        if (isRecent) return { horizon, isComplete: true };
        if (time >= horizon.at) horizon = { index, at: time };
      }
      next += entries.length;
      if (next <= last && this.ports.monotonic() >= endsAt) return { horizon, isComplete: false };
      await nextTurn();
    }
    return { horizon, isComplete: true };
  }
}
