import type { AppliedEntry } from '@metad/eventsourcing';
import { logIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import { cachedReplaysMax } from './event-source.js';
import { Replay } from './replay.js';
import type { LogReplayDependencies } from './replay-ports.js';

/**
 * A cached log replay, with the entries that its last two reads returned. The first of those
 * entries has index `from + 1`.
 */
interface CachedReplay {
  readonly partition: PartitionId;
  readonly from: LogIndex;
  readonly entries: readonly AppliedEntry[];
  /**
   * The replay's state. Null once the replay has caught up with the in-memory buffer; only the
   * cached entries are needed then.
   */
  readonly replay: Replay | null;
  /**
   * The reader that last advanced this replay, or undefined if it did not identify itself. Each
   * reader has at most one replay.
   */
  readonly reader: unknown;
}

/**
 * Serves readers that have fallen behind the in-memory ring buffer. A replay is cached so that its
 * reader can continue it. Its latest entries are cached too, because the reader may not have
 * consumed them all, and readers at nearby positions can share them. Each replay holds a
 * partition's whole state, so at most `replaysMax` are cached and the least recently used is
 * evicted. A reader of many partitions should therefore use one replay at a time.
 */
export class Replayer {
  private kept: CachedReplay[] = [];

  constructor(
    private readonly ports: LogReplayDependencies,
    /**
     * Returns true if the in-memory ring buffer holds all entries after `index`. A log replay that
     * reaches such an index is no longer needed.
     */
    private readonly isHeld: (partition: PartitionId, index: LogIndex) => boolean,
    private readonly replaysMax = cachedReplaysMax,
  ) {}

  async read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
    reader?: unknown,
  ): Promise<readonly AppliedEntry[]> {
    const kept = this.take(partition, after);
    const left = kept?.entries.slice(after - kept.from) ?? [];
    if (kept !== null && left.length > 0) {
      this.keep(kept);
      return left.slice(0, entriesMax);
    }
    const replay = kept?.replay ?? (await Replay.at(this.ports, partition, after));
    const entries = await replay.next(entriesMax);
    if (entries.length === 0 || this.isHeld(partition, after)) return entries;
    const isOver = this.isHeld(partition, replay.index);
    const before = kept?.entries.slice(-entries.length) ?? [];
    const from = logIndex(after - before.length);
    const given = [...before, ...entries];
    this.keep({ partition, from, entries: given, replay: isOver ? null : replay, reader });
    return entries;
  }

  /**
   * Removes and returns a cached replay that can continue after `index`, preferring one that ends
   * exactly there.
   */
  private take(partition: PartitionId, index: LogIndex): CachedReplay | null {
    let found = -1;
    for (const [at, { from, entries, ...kept }] of this.kept.entries()) {
      if (kept.partition !== partition || index < from || index > from + entries.length) continue;
      const isAtEnd = index === from + entries.length;
      if (isAtEnd && kept.replay === null) continue;
      if (found < 0 || isAtEnd) found = at;
    }
    return found < 0 ? null : (this.kept.splice(found, 1)[0] ?? null);
  }

  private keep(kept: CachedReplay): void {
    const { reader } = kept;
    if (reader !== undefined) this.kept = this.kept.filter((one) => one.reader !== reader);
    this.kept.push(kept);
    if (this.kept.length > this.replaysMax) this.kept.shift();
  }
}
