import { Inject, Injectable } from '@nestjs/common';
import type { RecordChange } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import { LocalEntrySource } from '../../events/local-entry-source.js';
import { LocalReadBarrier } from './local-read-barrier.js';

/**
 * Maximum number of a partition's unwritten log entries that are tested against a list's filter. If
 * the SQL tables are further behind, the list waits for all entries.
 */
const entriesMax = 1_024;
/** How long a list waits for this node to apply the log entries up to the list's read index. */
const applyMsMax = 50;

/** Returns true if a change can alter the result of a list. */
export type ChangeTest = (change: RecordChange) => boolean;

/**
 * Examines the log entries that the SQL tables do not contain yet. A list need not wait for entries
 * that leave its result unchanged, because the tables then already give the newer answer.
 */
@Injectable()
export class UnwrittenChanges {
  constructor(
    @Inject(LocalEntrySource)
    private readonly entries: Pick<LocalEntrySource, 'readBuffered'>,
    @Inject(LocalReadBarrier) private readonly barrier: Pick<LocalReadBarrier, 'reach'>,
  ) {}

  /**
   * Returns the lowest index, not below `written`, at which a list has the same result as at
   * `wanted`. Returns `wanted` if the entries between the two indexes are not all in memory.
   */
  async lowestEquivalentIndex(
    partition: PartitionId,
    written: LogIndex,
    wanted: LogIndex,
    affectsList: ChangeTest,
  ): Promise<LogIndex> {
    const count = wanted - written;
    if (count <= 0 || count > entriesMax) return wanted;
    await this.barrier.reach(partition, wanted, applyMsMax).catch(() => undefined);
    const entries = this.entries.readBuffered(partition, written, count);
    if (entries?.length !== count) return wanted;
    const last = entries.findLast(
      ({ changes, prolonged }) => changes.some(affectsList) || prolonged.some(affectsList),
    );
    return last?.index ?? written;
  }
}
