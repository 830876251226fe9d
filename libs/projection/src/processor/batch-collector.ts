import type { PartitionId, LogIndex } from '@metad/foundation';
import { FencedError } from '../checkpoint/checkpoint.js';
import { CutPlanner } from '../cut/cut-planner.js';
import { SoleWriterSource } from '../cut/sole-writer-source.js';
import type { SharedCursors } from '../shared/shared-cursors.js';
import { describeFailure } from './delivery.js';
import type { ProjectionLogEntrySource } from './entry-source.js';
import {
  HandlerFailure,
  readPartitionIntoBatch,
  slowestProjectionLogIndex,
  slowestProjectionVersions,
  type EntryReader,
} from './feed.js';
import type {
  ProjectionProcessorDependencies,
  ProjectionProcessorOptions,
} from './processor-options.js';
import type { ProjectionBatch } from './projection-batch.js';
import type { ProjectionVersion } from './projection-version.js';
import { TimeSlicer } from './time-slicer.js';

/** Lower limit of the batch size, which is halved after each statement timeout. */
const changesMin = 16;

/** The parts of the projection processor that the collector uses. */
interface CollectorHost {
  live(): readonly ProjectionVersion[];
  /** Returns true if the batch should end early, because a task is waiting. */
  isInterrupted(): boolean;
  /** Returns true while a query on any node is waiting for rows. */
  isAwaited(): boolean;
  /** Wakes the processor, because a partition has something to read. */
  wake(): void;
  /** Makes the processor reload its cursors after this batch. */
  reload(): void;
}

/**
 * Fills the batches of the live tables from the partitions that this node writes.
 *
 * Limitation: partitions are read one after another, so a slow replay delays the rows of other
 * partitions, though not their commands.
 */
export class BatchCollector {
  /** The partitions that may have entries to read, in the order of their turns. */
  readonly dirty = new Set<PartitionId>();
  private readonly cuts: CutPlanner | null;
  /** Not null while this node is the sole writer. */
  private soleSource: SoleWriterSource | null = null;
  private isSole = false;
  /** The number of entries that the current batch has read only to find a cut. */
  private readAheadCount = 0;
  /** The current batch size limit. It halves after a timeout and doubles after each success. */
  private changesMax: number;

  constructor(
    private readonly ports: ProjectionProcessorDependencies,
    private readonly options: ProjectionProcessorOptions,
    private readonly shared: SharedCursors,
    private readonly host: CollectorHost,
  ) {
    this.changesMax = options.changesMax;
    this.cuts = ports.wholeReads
      ? new CutPlanner({
          ...ports.wholeReads,
          clock: ports.clock,
          partitions: () => ports.partitions(),
          versions: () => host.live(),
          reread: (partition) => this.reread(partition),
          onGivingUp: (reason) => ports.onTrouble?.(reason, null),
        })
      : null;
  }

  /**
   * True while entries are waiting for a cut. The search must then be repeated even if no new
   * entries arrive.
   */
  get isWaiting(): boolean {
    return this.cuts?.waiting.isEmpty === false;
  }

  /** True while the leaders delay transactions for this node. */
  get isHolding(): boolean {
    return this.cuts?.isHolding === true;
  }

  get isSmallest(): boolean {
    return this.changesMax <= changesMin;
  }

  reread(partition: PartitionId): void {
    this.dirty.add(partition);
    this.host.wake();
  }

  rereadAll(): void {
    for (const partition of this.ports.partitions()) this.reread(partition);
  }

  /** Starts again from cursors that have been loaded from the database. */
  reset(): void {
    this.cuts?.reset();
    this.rereadAll();
  }

  close(): void {
    this.soleSource?.close();
    this.soleSource = null;
  }

  noteTimeout(): void {
    this.changesMax = Math.max(changesMin, this.changesMax >> 1);
    this.cuts?.giveUp('a batch has exceeded the statement timeout');
  }

  noteSuccess(): void {
    this.changesMax = Math.min(this.options.changesMax, this.changesMax * 2);
  }

  /**
   * Returns true if a batch has reached its size limit. Log entries without changes also count,
   * because otherwise a long run of them would never advance the stored checkpoint.
   */
  isFull(batch: ProjectionBatch): boolean {
    const { changesMax } = this;
    if (batch.erasure || this.readAheadCount >= this.options.changesMax * 4) return true;
    return batch.changes >= changesMax || batch.entries >= changesMax * 4;
  }

  /** Fills a batch. `writing` is the pending write of the previous one. */
  async collect(batch: ProjectionBatch, writing: Promise<void>): Promise<void> {
    const { cuts, shared } = this;
    this.followSoleWriter();
    if (await shared.takeOver(this.dirty, writing)) cuts?.reset();
    this.isSole = this.soleSource !== null && shared.hasAll;
    this.readAheadCount = 0;
    cuts?.begin(this.isSole);
    const slices = new TimeSlicer(this.ports.clock, this.options.sliceMs);
    await this.readPartitions(batch, slices);
    if (cuts && !batch.erasure && (this.isWaiting || this.isHolding))
      await this.addCut(cuts, batch, slices);
    // If another node has taken over a partition meanwhile, polling has replaced that partition's
    // cursors, so the cut cannot be trusted.
    if (this.isSole && batch.linked.length > 0 && !shared.hasAll)
      throw new FencedError('another node has become the sole writer');
    cuts?.seal(batch);
  }

  private get source(): Omit<ProjectionLogEntrySource, 'onAdvance'> {
    return this.soleSource ?? this.ports.source;
  }

  private followSoleWriter(): void {
    const { wholeReads, clock } = this.ports;
    if (!wholeReads || wholeReads.isSoleWriter() === (this.soleSource !== null)) return;
    const reread = (partition: PartitionId): void => this.reread(partition);
    if (this.soleSource !== null) this.close();
    else this.soleSource = new SoleWriterSource(wholeReads, clock, this.ports.partitions(), reread);
    this.rereadAll();
  }

  private async readPartitions(batch: ProjectionBatch, slices: TimeSlicer): Promise<void> {
    // Visit the partitions round-robin. A partition that has more entries is added to the Set
    // again, and the loop then reaches it after all the other partitions.
    let replayed: PartitionId | null = null;
    for (const partition of this.dirty) {
      // A partition that has just passed to another node stays dirty, so that `takeOver` releases it.
      if (!this.shared.isMine(partition) || this.ports.writes?.(partition) === false) continue;
      if (this.isReplayed(partition)) {
        replayed ??= partition;
        continue;
      }
      this.dirty.delete(partition);
      if (await this.feed(partition, batch)) this.dirty.add(partition);
      if (this.isFull(batch) || this.host.isInterrupted()) return;
      if (slices.isOver) await slices.next();
    }
    // Replay the log of only one partition at a time, and finish that replay before starting
    // another.
    while (replayed !== null && !this.isFull(batch)) {
      if (!(await this.feed(replayed, batch))) return;
    }
  }

  private isReplayed(partition: PartitionId): boolean {
    const after =
      this.cuts?.waiting.end(partition) ?? slowestProjectionLogIndex(partition, this.host.live());
    return after !== null && this.source.isReplayed?.(partition, after) === true;
  }

  /** Reads a partition's next entries. Returns false if there are none. */
  private async feed(partition: PartitionId, batch: ProjectionBatch): Promise<boolean> {
    const { ports, source, cuts } = this;
    const live = this.host.live();
    if (!live.some((version) => version.cursors.has(partition))) {
      if (ports.partitions().includes(partition)) this.host.reload();
      return false;
    }
    // The sole writer reads whatever its own replica lacks from another one.
    const hasHistory = (): boolean =>
      source !== ports.source || ports.hasHistory?.(partition) !== false;
    const hadHistory = hasHistory();
    try {
      const end = cuts?.waiting.end(partition) ?? null;
      if (cuts && end !== null) return await this.readAhead(cuts, partition, end);
      return await readPartitionIntoBatch(source, partition, live, batch, {
        changesMax: this.changesMax,
        readEntriesMax: this.options.readEntriesMax,
        limit: () => source.head(partition),
        ...(cuts && { defers: cuts.defers }),
      });
    } catch (error) {
      if (error instanceof HandlerFailure) throw error;
      const isCompacted = ports.isCompacted?.(error) === true;
      const isIncomplete = !hadHistory || !hasHistory();
      if (isIncomplete && (isCompacted || ports.writes?.(partition) === false)) {
        this.shared.postpone(partition);
        return false;
      }
      if (!isCompacted) throw error;
      const reason = describeFailure(error);
      for (const version of slowestProjectionVersions(partition, live)) {
        version.fault = { kind: 'compacted', reason };
      }
      cuts?.reset();
      ports.onTrouble?.(reason, error);
      return true;
    }
  }

  /** Reads the entries behind those that wait for a cut. Returns false if there are none. */
  private async readAhead(
    { waiting }: CutPlanner,
    partition: PartitionId,
    after: LogIndex,
  ): Promise<boolean> {
    if (waiting.isClosed(partition)) return false;
    const entries =
      (await this.soleSource?.readAhead(partition, after, this.options.readEntriesMax)) ?? [];
    waiting.add(partition, entries);
    this.readAheadCount += entries.length;
    return entries.length > 0;
  }

  /** Adds the waiting entries that a cut contains, even if that exceeds the batch's size limit. */
  private async addCut(
    cuts: CutPlanner,
    batch: ProjectionBatch,
    slices: TimeSlicer,
  ): Promise<void> {
    const cut = cuts.findCut();
    const reader: EntryReader = {
      read: (partition, after, entriesMax) => cuts.waiting.read(partition, after, entriesMax),
      keepAfter: (...position) => this.source.keepAfter?.(...position),
    };
    for (const [partition, end] of cut) {
      const limits = { ...this.options, changesMax: Infinity, limit: () => end as LogIndex };
      while (await readPartitionIntoBatch(reader, partition, this.host.live(), batch, limits)) {
        if (slices.isOver) await slices.next();
      }
    }
    cuts.finishCut(batch, cut, this.host.isAwaited());
  }
}
