import { delay, type LogIndex, type PartitionId } from '@metad/foundation';
import type { ProjectionVersion } from '../processor/projection-version.js';
import type { ProjectionJobThrottle } from './job-throttle.js';
import { LOAD_PHASE, type RebuildPhase } from './rebuild-phase.js';
import type { RebuildOptions, RebuildPorts } from './rebuild-ports.js';
import {
  NodeBehindError,
  overtakenMax,
  pollIntervalMs,
  type RebuildWriter,
} from './rebuild-writer.js';
import { receiveRecords } from './record-pages.js';
import { loadPartitionRows, type RebuildStart } from './snapshot-load.js';
import type { PartitionRecordsAtLogIndex } from './verification.js';

/**
 * The new tables of a rebuild are nearly up to date once a catch-up pass over all partitions applies
 * at most this many entries.
 */
export const nearEntries = 1_000;
/**
 * The load also ends once a catch-up pass applies at most this many entries per partition, on
 * average. A pass takes one transaction for each partition that has new entries, so with many busy
 * partitions more than `nearEntries` arrive during every pass.
 */
const nearEntriesPerPartition = 125;
/**
 * Number of times that the horizon may overtake a rebuild in one partition before the rebuild starts
 * that partition from the newest snapshot instead of the base.
 */
const baseRestartsMax = 2;

/**
 * The first step of a rebuild: fills the new tables, and keeps them close to the end of the log.
 * Partitions are loaded one at a time, because a replay holds a partition's whole state in memory.
 */
export class RebuildLoader {
  /** True if the rebuild has copied rows from the live table, because it could not replay them. */
  hasCopiedRows = false;
  /** The partitions whose load has begun and has not been completed. */
  private readonly incompleteLoads = new Set<PartitionId>();

  constructor(
    private readonly ports: RebuildPorts,
    private readonly version: ProjectionVersion,
    private readonly throttle: ProjectionJobThrottle,
    private readonly options: RebuildOptions,
    private readonly writer: RebuildWriter,
  ) {}

  /**
   * Loads the checkpoints of the new tables, and applies log entries until the new tables have
   * nearly caught up with the live tables.
   */
  async load(): Promise<void> {
    await this.writer.withRetry(async () => {
      await this.writer.loadCheckpoints();
      await this.ports.source.refresh?.(this.ports.partitions());
      if (this.version.name === 'history') {
        // The target index must include the erasures that other nodes have just completed.
        await this.ports.processor.pollCheckpoints(this.ports.partitions());
        await this.ports.applyMissedErasures?.(this.throttle);
      }
      await this.loadAllPartitions();
    });
  }

  /** Catches up in every partition once. Returns the number of entries that were applied. */
  async catchUpAll(): Promise<number> {
    const before = this.writer.countAppliedEntries();
    for (const partition of this.ports.partitions()) await this.catchUp(partition);
    return this.writer.countAppliedEntries() - before;
  }

  /**
   * Replays a partition. If the horizon has overtaken the new tables, or an earlier load was
   * interrupted, the partition is loaded again first.
   */
  async catchUp(partition: PartitionId, phase: RebuildPhase = LOAD_PHASE): Promise<void> {
    const { source } = this.ports;
    for (let restarts = 0; ; restarts += 1) {
      try {
        // Rows without a checkpoint are left over from a load that was interrupted.
        const cursor = this.version.cursors.get(partition);
        if (restarts > 0 || (cursor?.index === 0 && cursor.digest.rows > 0)) {
          const from = restarts > baseRestartsMax ? 'atSnapshot' : 'atOldestSnapshot';
          await this.loadPartition(partition, phase, async () =>
            this.withKeptHistory(partition, await source[from](partition)),
          );
        }
        return await this.writer.replayPartition(partition, phase, async (writing) => {
          if (phase.name === 'load') await this.drainBacklog(writing);
        });
      } catch (error) {
        const isOvertaken = this.ports.isCompacted?.(error) === true;
        if (!isOvertaken || restarts === overtakenMax) throw error;
        // The discarded batch has advanced the cursor beyond the stored checkpoint.
        await this.writer.loadCheckpoints();
      }
    }
  }

  /**
   * Applies the backlog if it has grown large. `writing` is the pending write of the caller, which
   * must end first.
   */
  async drainBacklog(writing?: Promise<void>): Promise<void> {
    const { backlog } = this.writer;
    if (!backlog.isLarge) return;
    await writing;
    for (const [partition, index] of backlog.startDrain()) {
      // A partition without a checkpoint must be loaded first.
      if (!this.version.cursors.get(partition)?.index) continue;
      await this.catchUp(partition, { name: 'advance', index });
    }
  }

  private async loadAllPartitions(): Promise<void> {
    const findStart = await this.chooseStartSource();
    // A resumed rebuild needs the new entries of the partitions that it has already loaded.
    for (const { partition, index } of this.version.cursors.values())
      if (index > 0) this.writer.backlog.keepAfter(partition, index);
    // Each partition is replayed directly after its load, before the horizon can move on.
    for (const partition of this.ports.partitions()) {
      if (this.version.cursors.get(partition)?.index === 0)
        await this.loadPartition(partition, LOAD_PHASE, () => findStart(partition));
      await this.catchUp(partition);
    }
    // The log grows during the rebuild, so repeat until a pass applies only a few new entries.
    const near = Math.max(nearEntries, nearEntriesPerPartition * this.ports.partitions().length);
    let applied: number;
    do applied = await this.catchUpAll();
    while (applied > near);
  }

  /** Replaces a partition's rows in the new tables with the rows from which its replay starts. */
  private async loadPartition(
    partition: PartitionId,
    phase: RebuildPhase,
    findStart: () => Promise<RebuildStart | null>,
  ): Promise<void> {
    // A replica discards records that are read too slowly, which a low rate limit can cause. A
    // repeated load therefore receives all the records before it writes any.
    const isRepeated = this.incompleteLoads.has(partition);
    this.incompleteLoads.add(partition);
    await loadPartitionRows(this.ports.database, this.version, partition, {
      changesMax: this.options.changesMax ?? 2_000,
      findStart: async () => {
        let start = await findStart();
        if (start === null) return null;
        this.writer.backlog.keepAfter(partition, start.index);
        if (isRepeated && !('rows' in start))
          start = { ...start, records: await receiveRecords(start.records) };
        await this.writer.loadUpcomingErasures(partition, start.index, phase);
        return start;
      },
      horizon: () => this.ports.source.horizon(partition),
      timeAfter: async (index) => {
        const [next] = await this.writer.backlog.read(partition, index, 1);
        if (next) return next.time;
        const present = await this.ports.present(partition, null);
        present.close?.();
        return present.time;
      },
      createBatch: () => this.writer.createBatch(partition),
      write: (batch) => this.writer.write(batch, phase),
      turn: () => this.throttle.turn(),
    });
    this.incompleteLoads.delete(partition);
  }

  /** Returns the start of a rebuild from `state`, with the live history that cannot be replayed. */
  private async withKeptHistory(
    partition: PartitionId,
    state: PartitionRecordsAtLogIndex | null,
  ): Promise<RebuildStart | null> {
    await this.ports.source.refresh?.([partition]);
    if (state === null || state.index <= this.ports.source.horizon(partition).index) return state;
    const kept = (await this.options.keepHistory?.(partition, state)) ?? null;
    if (kept === null) return state;
    state.close?.();
    this.hasCopiedRows = true;
    return kept;
  }

  /**
   * Returns a function that supplies the records from which each partition's rebuild starts.
   *
   * A rebuild from the log starts at the base, or with empty tables if the whole log exists. Any
   * other rebuild normally starts with the records in the newest snapshot. The current records are used
   * instead if the tables hold no history and will not be compared with the live tables. For a
   * comparison, the rebuilt tables must not get ahead of the live tables, and the current records
   * may already be ahead.
   */
  private async chooseStartSource(): Promise<
    (partition: PartitionId) => Promise<RebuildStart | null>
  > {
    if (this.options.source === 'log') {
      return async (partition) =>
        this.withKeptHistory(partition, await this.ports.source.atOldestSnapshot(partition));
    }
    const records = await this.chooseRecordSource();
    return async (partition) => (await this.options.inherit?.(partition)) ?? records(partition);
  }

  private async chooseRecordSource(): Promise<
    (partition: PartitionId) => Promise<PartitionRecordsAtLogIndex | null>
  > {
    const { ports } = this;
    const { handler, applied } = this.version.definition;
    if (!handler.rowsOf && this.options.prefersOldestSnapshot === true) {
      return (partition) => ports.source.atOldestSnapshot(partition);
    }
    if (this.options.compareWithLive !== false || !handler.rowsOf) {
      return (partition) => ports.source.atSnapshot(partition);
    }
    // An earlier record kind may have had the same name. Wait until the replicas have caught up
    // with the log, so that the deleted records of that kind are not loaded.
    const partitions = applied ? ports.partitions() : [];
    const committed = new Map(
      await Promise.all(
        partitions.map(async (p) => [p, await this.waitForCommittedEntries(p)] as const),
      ),
    );
    return async (partition) => {
      const present = await ports.present(partition, handler.kind ?? null);
      // The records of a remote partition can come from another replica than its head did.
      if (present.index >= (committed.get(partition) ?? 0)) return present;
      present.close?.();
      throw new NodeBehindError(`partition ${partition}`);
    };
  }

  /** Waits until every entry that was committed before the call is readable. Returns its index. */
  private async waitForCommittedEntries(partition: PartitionId): Promise<LogIndex> {
    let committed: LogIndex | null = null;
    for (;;) {
      committed ??= await this.ports.committed(partition);
      await this.ports.source.refresh?.([partition]);
      if (committed !== null && this.ports.source.head(partition) >= committed) return committed;
      this.writer.waitReason = `waiting for partition ${partition}: this node is behind, or the partition has no leader`;
      await delay(this.ports.clock, pollIntervalMs);
      await this.throttle.turn();
    }
  }
}
