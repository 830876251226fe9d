import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import { cachedReplaysMax, type LogReader } from '@metad/reads';
import { PartitionLogReplay } from './partition-log-replay.js';
import type { LogReplayDependencies } from './replay-ports.js';

/**
 * A log replay that is cached so that a reader can resume it. `entries` holds the log entries that
 * the replay's last two reads returned, starting at index `from + 1`.
 */
interface CachedReplay {
  readonly partition: PartitionId;
  readonly from: LogIndex;
  readonly entries: readonly AppliedEntry[];
  /**
   * The log replay that produces further entries. Null once it has reached entries that the
   * in-memory buffer holds; from then on, only the cached `entries` are needed.
   */
  readonly replay: PartitionLogReplay | null;
  /**
   * The owner of the reader that last used this log replay. At most one replay is cached per owner,
   * unless the owner is null.
   */
  readonly owner: LogReader | string | null;
}

/**
 * Replays the log for readers that need entries which the in-memory ring buffer has evicted.
 *
 * Each replay is cached, so that its reader can resume it. The replay's latest entries are cached
 * too, because the reader may not have consumed them all, and readers at nearby positions can share
 * them. A replay holds a partition's whole state, so at most `replaysMax` are cached and the least
 * recently used is evicted. A reader of many partitions should therefore replay one partition at a
 * time.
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
    /** Called when a read starts a new replay, because no cached replay can serve it. */
    private readonly onStarted: (reader?: LogReader) => void = () => undefined,
    private readonly replaysMax = cachedReplaysMax,
  ) {}

  async read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
    reader?: LogReader,
  ): Promise<readonly AppliedEntry[]> {
    const kept = this.take(partition, after);
    const left = kept?.entries.slice(after - kept.from) ?? [];
    if (kept !== null && left.length > 0) {
      this.keep(kept);
      return left.slice(0, entriesMax);
    }
    if (!kept?.replay) this.onStarted(reader);
    const replay = kept?.replay ?? (await PartitionLogReplay.at(this.ports, partition, after));
    const entries = await replay.next(entriesMax);
    if (entries.length === 0 || this.isHeld(partition, after)) return entries;
    const isOver = this.isHeld(partition, replay.index);
    const before = kept?.entries.slice(-entries.length) ?? [];
    const from = asLogIndex(after - before.length);
    const given = [...before, ...entries];
    const owner = reader?.replayOwner === undefined ? (reader ?? null) : reader.replayOwner;
    this.keep({ partition, from, entries: given, replay: isOver ? null : replay, owner });
    return entries;
  }

  /** Caches a replay that was started elsewhere, unless the entries after it need no replay. */
  adopt(replay: PartitionLogReplay, owner: LogReader): void {
    const { partition, index: from } = replay;
    if (!this.isHeld(partition, from)) this.keep({ partition, from, entries: [], replay, owner });
  }

  dropReplaysOfPartition(partition: PartitionId): void {
    this.kept = this.kept.filter((one) => one.partition !== partition);
  }

  dropReplaysOfOwner(owner: LogReader | string): void {
    this.kept = this.kept.filter((one) => one.owner !== owner);
  }

  /**
   * Finds a cached log replay that can supply the entries after `index`, removes it from the cache
   * and returns it. Prefers a replay that has stopped exactly at `index`.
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
    const { owner } = kept;
    if (owner !== null) this.dropReplaysOfOwner(owner);
    this.kept.push(kept);
    if (this.kept.length > this.replaysMax) this.kept.shift();
  }
}
