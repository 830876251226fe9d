import { SerialQueue, type LogIndex, type PartitionId } from '@metad/foundation';
import { DatabaseWentBack, FencedError } from '../checkpoint/checkpoint.js';
import { reloadProjectionCursors } from '../checkpoint/checkpoint-store.js';
import { TABLE_WRITER } from '../processor/entry-source.js';
import { slowestProjectionLogIndex } from '../processor/feed.js';
import type { ProjectionProcessorDependencies } from '../processor/processor-options.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import type { CheckpointCache } from '../processor/checkpoint-cache.js';
import { CheckpointPoller } from './checkpoint-poller.js';
import type { SharedTableChangeHint } from './table-hints.js';

/**
 * How long this node writes rows without the usual batching delay, after another node announces
 * that a query is waiting for them. The other node repeats the announcement for as long as the
 * query waits.
 */
const hurriedMs = 100;

/** The parts of the local projection processor that `SharedCursors` uses. */
interface SharedPorts extends ProjectionProcessorDependencies {
  live(): readonly ProjectionVersion[];
  /** Wakes the processor, so that it writes or stops without delay. */
  hurry(): void;
}

/**
 * Keeps this node's log positions (cursors) correct when several nodes write to the same tables.
 * Each partition's leader writes its rows, unless a sole writer writes all partitions. If two nodes
 * try, the compare-and-set on the stored checkpoint lets only one succeed.
 *
 * - When this node becomes a partition's writer, it reloads the partition's cursors from the
 *   database before it writes.
 * - While another node is the writer, this node polls the partition's checkpoints, so that local
 *   queries learn when the rows that they wait for have arrived. A partition without a local
 *   replica is polled only on request, or while a query waits for its rows.
 */
export class SharedCursors {
  /**
   * The partitions whose rows this node writes, and whose log positions in memory are known to
   * match the stored checkpoints.
   */
  private readonly mine = new Set<PartitionId>();
  /**
   * The partitions whose rows another node writes, and whose checkpoints were behind this node's
   * log when they were last read.
   */
  private readonly behind = new Set<PartitionId>();
  private readonly followed: CheckpointPoller;
  /** True while the processor loads all cursors. Polling is suspended meanwhile. */
  private isLoading = true;
  private leave: () => void = () => undefined;
  private readonly reads = new SerialQueue();
  /**
   * The monotonic time until which this node writes rows without a batching delay, because a query
   * on another node is waiting for them.
   */
  private hurriedUntil = -Infinity;
  /**
   * The error from a checkpoint poll that found that the database has lost data, or null. The next
   * call of `takeOver` throws it.
   */
  private loss: DatabaseWentBack | FencedError | null = null;

  constructor(
    private readonly ports: SharedPorts,
    private readonly checkpointCache: CheckpointCache,
  ) {
    const { clock, hints } = ports;
    this.followed = new CheckpointPoller({
      clock,
      ...(hints && { hints }),
      awaited: () =>
        [...checkpointCache.awaited()].filter((partition) => !this.mine.has(partition)),
      behind: () => [...this.behind],
      look: (partitions) => this.follow(partitions),
    });
  }

  start(): void {
    this.leave = this.ports.hints?.subscribe((hint) => this.onHint(hint)) ?? this.leave;
    this.followed.start();
  }

  async stop(): Promise<void> {
    this.leave();
    await this.followed.stop();
  }

  /** Called when a reader on this node starts to wait for rows. */
  awaited(): void {
    this.followed.hurry();
  }

  /** True while a reader on another node is waiting for rows that this node writes. */
  get isHurried(): boolean {
    return this.ports.clock.monotonic() < this.hurriedUntil;
  }

  private onHint({ what, partitions }: SharedTableChangeHint): void {
    if (what === 'written') {
      if (partitions.some((partition) => !this.mine.has(partition))) this.followed.hurry();
    } else if (what === 'awaited' && partitions.some((partition) => this.mine.has(partition))) {
      this.hurriedUntil = this.ports.clock.monotonic() + hurriedMs;
      this.ports.hurry();
    }
  }

  /**
   * Suspends checkpoint polling, and waits for any poll in progress. The processor calls this
   * method before it loads all checkpoints. Otherwise an earlier poll could finish after the load,
   * and replace a newly loaded checkpoint with its own stale result.
   */
  async loading(): Promise<void> {
    this.isLoading = true;
    await this.reads.settled();
  }

  /** Resumes polling after the processor has loaded all cursors. */
  loaded(): void {
    this.isLoading = false;
    this.loss = null;
    this.mine.clear();
    for (const partition of this.ports.partitions()) {
      (this.isWriter(partition) ? this.mine : this.behind).add(partition);
    }
  }

  /**
   * Records that new log entries were applied in a partition. Returns true if this node writes the
   * partition's rows, and false if another node does.
   */
  advanced(partition: PartitionId): boolean {
    if (this.isWriter(partition)) return true;
    this.mine.delete(partition);
    this.behind.add(partition);
    return false;
  }

  isMine(partition: PartitionId): boolean {
    return this.mine.has(partition);
  }

  /** True if this node writes all partitions, and has loaded their cursors. */
  get hasAll(): boolean {
    return this.mine.size === this.ports.partitions().length;
  }

  /**
   * Stops writing a partition whose entries cannot be read now. If this node is still the
   * partition's writer, the next call of `takeOver` takes the partition over again.
   */
  postpone(partition: PartitionId): void {
    this.mine.delete(partition);
    this.behind.add(partition);
  }

  /** Notifies the other nodes that this node has written rows of the given partitions. */
  wrote(partitions: ReadonlySet<PartitionId>): void {
    if (partitions.size > 0) {
      this.ports.hints?.publish({ what: 'written', partitions: [...partitions] });
    }
  }

  /**
   * Adjusts to changes in which node writes each partition. Removes the partitions that other nodes
   * write from `dirty`, the set with unprocessed entries. For partitions that this node has newly
   * taken over, waits for the write in progress (`writing`) and then reloads their checkpoints.
   * Returns true if it has reloaded any.
   */
  async takeOver(dirty: Set<PartitionId>, writing: Promise<void>): Promise<boolean> {
    if (this.loss) throw this.loss;
    for (const partition of this.behind) if (this.isWriter(partition)) dirty.add(partition);
    for (const partition of dirty) if (!this.advanced(partition)) dirty.delete(partition);
    if ([...dirty].every((partition) => this.mine.has(partition))) return false;
    await writing;
    const gained = [...dirty].filter((partition) => !this.mine.has(partition));
    await this.read(gained);
    for (const partition of gained) {
      this.mine.add(partition);
      this.behind.delete(partition);
    }
    return true;
  }

  /** Reloads the cursors of all partitions that other nodes write. */
  async refresh(): Promise<void> {
    await this.read(this.ports.partitions().filter((partition) => !this.mine.has(partition)));
  }

  /** Polls the checkpoints of partitions that other nodes write. */
  async follow(partitions: readonly PartitionId[]): Promise<void> {
    if (this.isLoading) return;
    try {
      await this.read(partitions);
    } catch (error) {
      if (!(error instanceof DatabaseWentBack || error instanceof FencedError)) throw error;
      this.loss = error;
      this.ports.hurry();
    }
    for (const partition of partitions) {
      const head = this.ports.source.head(partition);
      const isThere = ({ cursors, fault }: ProjectionVersion): boolean =>
        fault !== null || (cursors.get(partition)?.index ?? head) >= head;
      if (this.ports.live().every(isThere)) this.behind.delete(partition);
    }
  }

  private isWriter(partition: PartitionId): boolean {
    return this.ports.writes?.(partition) !== false;
  }

  /**
   * Reloads the partitions' log positions from the stored checkpoints. Only one reload runs at a
   * time, because results that arrive out of order would move the positions backward. Throws
   * `DatabaseWentBack` if a stored checkpoint has decreased.
   */
  private read(partitions: readonly PartitionId[]): Promise<void> {
    if (partitions.length === 0) return Promise.resolve();
    return this.reads.run(() => this.readNow(partitions));
  }

  private async readNow(partitions: readonly PartitionId[]): Promise<void> {
    const live = this.ports.live();
    const held = live.map(({ name }): LogIndex[] =>
      partitions.map((one) => this.checkpointCache.indexOf(name, one)),
    );
    // This node may start to write a partition's rows while the checkpoints are being read. Ignore
    // the checkpoint that was read for such a partition, because the position in memory may be
    // newer.
    const isOthers = (partition: PartitionId): boolean => !this.mine.has(partition);
    await reloadProjectionCursors(this.ports.database, live, partitions, isOthers);
    // A version that was replaced during the read says nothing about its successor's checkpoints.
    const current = new Set(this.ports.live());
    for (const [place, partition] of partitions.entries()) {
      if (!isOthers(partition)) continue;
      // Keep the log entries after the new checkpoint in memory, in case this node becomes the
      // partition's writer.
      const to = slowestProjectionLogIndex(partition, live);
      if (to !== null) this.ports.source.keepAfter?.(partition, to, TABLE_WRITER);
      for (const [at, version] of live.entries()) {
        if (!current.has(version)) continue;
        const { name, cursors } = version;
        const [cursor, before] = [cursors.get(partition), held[at]?.[place] ?? 0];
        if (!cursor) continue;
        if (cursor.index < before) {
          const held = `index ${cursor.index} of partition ${partition}`;
          throw new DatabaseWentBack(
            `projection ${name} is at ${held}, but index ${before} was written`,
          );
        }
        this.checkpointCache.moved(name, partition, cursor.checkpoint());
      }
    }
  }
}
