import type { AppliedEntry } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { EntryReader } from '../processor/feed.js';
import type { Positions } from './cut.js';

/** Measuring an entry's size is costly, so sizes are counted only beyond this many waiting entries. */
const unmeasuredEntriesMax = 4_096;

interface Queue {
  /** One or more consecutive entries. */
  readonly entries: AppliedEntry[];
  /** The length of each entry's JSON text, or 0 if it was not measured. */
  readonly sizes: number[];
  /** True if an `erase` entry comes next. A batch must end before it, so it is never queued. */
  isClosed: boolean;
}

/** The log entries that have been read, and that wait until a cut contains them. */
export class WaitingEntries implements EntryReader {
  /** The size of the measured entries. */
  bytes = 0;
  private count = 0;
  private readonly queues = new Map<PartitionId, Queue>();

  get isEmpty(): boolean {
    return this.queues.size === 0;
  }

  /** Returns the index of a partition's last waiting entry, or null if it has none. */
  end(partition: PartitionId): LogIndex | null {
    return this.queues.get(partition)?.entries.at(-1)?.index ?? null;
  }

  isClosed(partition: PartitionId): boolean {
    return this.queues.get(partition)?.isClosed === true;
  }

  /** Returns the index of the first or the last waiting entry of each partition that has any. */
  positions(which: 'first' | 'last'): Positions {
    const at = which === 'first' ? 0 : -1;
    return new Map(
      Array.from(this.queues, ([partition, { entries }]) => [
        partition,
        entries.at(at)?.index ?? 0,
      ]),
    );
  }

  linked(): AppliedEntry[] {
    return [...this.queues.values()].flatMap(({ entries }) => entries.filter(({ link }) => link));
  }

  /** Appends entries to a partition's queue. The first entry of an empty queue must be a linked one. */
  add(partition: PartitionId, entries: readonly AppliedEntry[]): void {
    const queue = this.queues.get(partition) ?? { entries: [], sizes: [], isClosed: false };
    this.queues.set(partition, queue);
    for (const entry of entries) {
      queue.isClosed ||= entry.erased !== undefined;
      if (queue.isClosed) return;
      const size = this.count < unmeasuredEntriesMax ? 0 : JSON.stringify(entry).length;
      queue.entries.push(entry);
      queue.sizes.push(size);
      this.count += 1;
      this.bytes += size;
    }
  }

  async read(partition: PartitionId, after: LogIndex, entriesMax: number): Promise<AppliedEntry[]> {
    const { entries = [] } = this.queues.get(partition) ?? {};
    const from = after + 1 - (entries[0]?.index ?? Infinity);
    return from < 0 ? [] : entries.slice(from, from + entriesMax);
  }

  discardThrough(partition: PartitionId, index: number): void {
    const queue = this.queues.get(partition);
    if (queue === undefined) return;
    const count = index + 1 - (queue.entries[0]?.index ?? 0);
    this.count -= queue.entries.splice(0, count).length;
    for (const size of queue.sizes.splice(0, count)) this.bytes -= size;
    if (queue.entries.length === 0) this.queues.delete(partition);
  }
}
