import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, type PartitionId } from '@metad/foundation';
import type { ErasedHistory } from '@metad/kinds/queries';
import { ErasureIndexes } from '@metad/state-machine';
import {
  partitionUnavailableError,
  type AllPartitionsEntrySource,
  type LogReader,
} from '../entries/event-source.js';
import type { WatchPartitionStatusSource, WatchPorts } from './watch-ports.js';

const entriesPerRead = 1_024;

interface TrackedPartition {
  readonly incarnation: string;
  readonly indexes: ErasureIndexes;
  /** `indexes` has every erasure after this log index. */
  completeAfter: number;
  /** Resolves when the running search of the log has ended, with or without success. */
  search: Promise<unknown> | null;
}

/**
 * Finds the erasures that follow a position, for the readers that send past changes to clients.
 *
 * A partition remembers only its latest erasures. If a reader needs an earlier one, the node searches
 * the log once, and keeps the result in memory. A hash and an index are kept for each erased target.
 */
export class ErasureTracker {
  private readonly partitions = new Map<PartitionId, TrackedPartition>();

  constructor(
    private readonly ports: Pick<WatchPorts, 'readRemembered'> & {
      readonly source: AllPartitionsEntrySource;
    },
    private readonly records: Pick<WatchPartitionStatusSource, 'incarnation'>,
  ) {}

  /**
   * Returns the erasures that follow the log index `after`. Call it after reading the records or the
   * entries that they may cover. Throws like a read of the log.
   */
  async erasedAfter(partition: PartitionId, after: number): Promise<ErasedHistory> {
    const { items, forgottenThrough } = await this.ports.readRemembered(partition);
    const tracked = this.trackedOf(partition);
    const { latest } = tracked.indexes;
    if (forgottenThrough > latest) tracked.completeAfter = forgottenThrough;
    for (const erasure of items) if (erasure.index > latest) tracked.indexes.add(erasure);
    while (after < tracked.completeAfter) {
      if (tracked.search !== null) await tracked.search;
      else {
        const search = this.search(partition, tracked, after).finally(() => {
          tracked.search = null;
        });
        tracked.search = search.catch(() => undefined);
        await search;
      }
    }
    return tracked.indexes;
  }

  /** Like `erasedAfter`, for the entries of one read. It asks no replica if they have no change. */
  async erasedOf(entries: readonly AppliedEntry[]): Promise<ErasedHistory> {
    const first = entries.find(({ changes }) => changes.length > 0);
    return first ? this.erasedAfter(first.partition, first.index) : new ErasureIndexes();
  }

  private trackedOf(partition: PartitionId): TrackedPartition {
    const incarnation = this.records.incarnation();
    let tracked = this.partitions.get(partition);
    if (tracked?.incarnation !== incarnation) {
      tracked = { incarnation, indexes: new ErasureIndexes(), completeAfter: 0, search: null };
      this.partitions.set(partition, tracked);
    }
    return tracked;
  }

  private async search(
    partition: PartitionId,
    tracked: TrackedPartition,
    after: number,
  ): Promise<void> {
    const { source } = this.ports;
    const reader: LogReader = { readerType: 'other', selection: [] };
    const end = tracked.completeAfter;
    try {
      for (let at = asLogIndex(after); at < end;) {
        const entries = await source.read(partition, at, entriesPerRead, reader);
        const last = entries.at(-1);
        if (last === undefined)
          throw partitionUnavailableError(partition, `index ${end} is not applied yet`);
        // A later erasure would raise `latest` beyond those that were taken from a replica.
        tracked.indexes.addEntries(entries.filter(({ index }) => index <= end));
        at = last.index;
      }
    } finally {
      source.release(reader);
    }
    if (tracked.completeAfter === end) tracked.completeAfter = after;
  }
}
