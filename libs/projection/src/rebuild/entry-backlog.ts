import type { AppliedEntry, RecordChange } from '@metad/eventsourcing';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { TimeSlicer } from '../processor/time-slicer.js';
import { EntryQueue } from './entry-queue.js';
import type { RebuildPorts } from './rebuild-ports.js';

/** Maximum size of the backlog of one rebuild. The entry that reaches the limit is still added. */
const backlogBytesMax = 64 * 1024 * 1024;
/** Average number of new entries per partition at which the backlog should be applied. */
const drainEntries = 250;
const readEntriesMax = 64;
/** In shorter slices, the backlog would fall behind the log of a saturated node. */
const sliceMs = 20;

/**
 * Returns the part of an entry that a projection needs. Otherwise each of the rebuilds that run
 * together would encode and keep the changes of all the others.
 */
export function reduceEntry(entry: AppliedEntry, version: ProjectionVersion): AppliedEntry {
  const { kind } = version.definition.handler;
  if (kind === undefined) return entry;
  const isNeeded = (change: RecordChange): boolean => change.kind === kind;
  const [changes, prolonged] = [entry.changes.filter(isNeeded), entry.prolonged.filter(isNeeded)];
  const isEmpty = changes.length + prolonged.length === 0;
  return { ...entry, changes, prolonged, ...(isEmpty && { commandId: null, reason: null }) };
}

/**
 * Follows the log for a rebuild, and keeps the new entries until the rebuild has written them.
 *
 * A rebuild cannot write while it restores a snapshot, hashes records or creates an index. These
 * steps take longer as a table grows, but the node buffers only a few seconds of entries. Reading
 * an evicted entry restores the partition's whole state, during which the entries of the other
 * partitions are evicted in turn.
 *
 * The backlog is only a cache. At its limit it stops following the log, and the rebuild reads what
 * is missing from the source. The backlog itself reads only entries that need no replay.
 */
export class EntryBacklog {
  private readonly reader = { readerType: 'rebuild', replayOwner: null } as const;
  private readonly queues = new Map<PartitionId, EntryQueue>();
  /** The queues for which `collect` is running. */
  private readonly collecting = new Set<EntryQueue>();
  private bytes = 0;
  private entriesSinceDrain = 0;
  private unsubscribe: (() => void) | null = null;
  private readonly readSlices: TimeSlicer;
  private readonly bytesMax: number;
  private readonly reduce: (entry: AppliedEntry) => AppliedEntry;

  constructor(
    private readonly source: RebuildPorts['source'],
    private readonly clock: Pick<Clock, 'monotonic'>,
    { bytesMax = backlogBytesMax, reduce = (entry: AppliedEntry) => entry } = {},
  ) {
    this.readSlices = new TimeSlicer(clock, sliceMs);
    this.bytesMax = bytesMax;
    this.reduce = reduce;
  }

  /** True if the rebuild should apply the backlog as soon as it can write. */
  get isLarge(): boolean {
    return (
      this.entriesSinceDrain > drainEntries * this.queues.size || this.bytes > this.bytesMax / 2
    );
  }

  /** Returns the index up to which each partition can be applied from the backlog. */
  startDrain(): [PartitionId, LogIndex][] {
    this.entriesSinceDrain = 0;
    return [...this.queues]
      .filter(([, queue]) => queue.bytes > 0)
      .map(([partition, queue]) => [partition, queue.end]);
  }

  /** Follows a partition from `index` on, unless the entries after that index need a replay. */
  keepAfter(partition: PartitionId, index: LogIndex): void {
    this.follow(partition, index, []);
  }

  /** Returns the rebuild's next entries, from the backlog or else from the source. */
  async read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
  ): Promise<readonly AppliedEntry[]> {
    const kept = this.peek(partition, after, entriesMax);
    if (kept !== null) {
      // Unlike a replay, a series of reads from memory would never reach the event loop.
      if (this.readSlices.isOver) await this.readSlices.next();
      return kept;
    }
    this.unsubscribe ??= this.subscribe();
    const entries = await this.source.read(partition, after, entriesMax, this.reader);
    // A replay ends at the oldest buffered entries, which are about to be evicted, so following
    // starts at once. The reply of another node can arrive after the backlog has been released.
    if (this.unsubscribe !== null) this.follow(partition, after, entries);
    return entries;
  }

  /** Returns entries from the backlog, or null if it lacks them or the horizon has passed them. */
  peek(partition: PartitionId, after: LogIndex, entriesMax: number): AppliedEntry[] | null {
    if (after < this.source.horizon(partition).index) return null;
    return this.queues.get(partition)?.read(after, entriesMax) ?? null;
  }

  /** Frees the entries up to `index`, whose rows have been written. */
  discardThrough(partition: PartitionId, index: number): void {
    const queue = this.queues.get(partition);
    if (queue) this.resize(queue, () => queue.discardThrough(index));
  }

  /** Stops following the log, and frees all entries. */
  release(): void {
    this.unsubscribe?.();
    this.unsubscribe = null;
    this.queues.clear();
    this.bytes = 0;
    this.source.release?.(this.reader);
  }

  private subscribe(): () => void {
    return this.source.onAdvance((partition) => void this.collect(partition));
  }

  /** Follows a partition from `after` on. `entries` have already been read from that position. */
  private follow(partition: PartitionId, after: LogIndex, entries: readonly AppliedEntry[]): void {
    let queue = this.queues.get(partition);
    if (!queue?.continuesFrom(after)) {
      this.discardThrough(partition, Infinity);
      this.queues.delete(partition);
      queue = undefined;
      this.source.keepAfter?.(partition, after, this.reader);
    }
    if (!this.isBuffered(partition, entries.at(-1)?.index ?? after)) return;
    if (!queue) {
      queue = new EntryQueue(after);
      this.queues.set(partition, queue);
      this.unsubscribe ??= this.subscribe();
      this.source.follow?.(partition, this.reader);
    }
    this.append(queue, entries);
    void this.collect(partition);
  }

  /** Copies a partition's new entries from the source. Never rejects. */
  private async collect(partition: PartitionId): Promise<void> {
    const { source, reader } = this;
    const queue = this.queues.get(partition);
    if (!queue || this.collecting.has(queue)) return;
    this.collecting.add(queue);
    const slices = new TimeSlicer(this.clock, sliceMs);
    try {
      while (
        this.queues.get(partition) === queue &&
        this.bytes < this.bytesMax &&
        queue.end < source.head(partition) &&
        this.isBuffered(partition, queue.end)
      ) {
        const entries = await source.read(partition, queue.end, readEntriesMax, reader);
        if (entries.length === 0 || this.queues.get(partition) !== queue) return;
        this.append(queue, entries);
        source.keepAfter?.(partition, queue.end, reader);
        if (slices.isOver) await slices.next();
      }
    } catch {
      // The rebuild reads these entries from the source, and handles the error if it recurs.
    } finally {
      this.collecting.delete(queue);
    }
  }

  private append(queue: EntryQueue, entries: readonly AppliedEntry[]): void {
    for (const entry of entries) {
      if (this.bytes >= this.bytesMax) return;
      // `read` and `collect` may have requested the same entries.
      if (entry.index !== queue.end + 1) continue;
      this.resize(queue, () => queue.push(this.reduce(entry)));
      this.entriesSinceDrain += 1;
    }
  }

  private resize(queue: EntryQueue, change: () => void): void {
    const before = queue.bytes;
    change();
    this.bytes += queue.bytes - before;
  }

  private isBuffered(partition: PartitionId, after: LogIndex): boolean {
    return this.source.isReplayed?.(partition, after) === false;
  }
}
