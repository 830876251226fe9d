import { delay, type LogIndex, type PartitionId } from '@metad/foundation';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { TimeSlicer } from '../processor/time-slicer.js';
import type { ProjectionJobThrottle } from './job-throttle.js';
import { PassSeries, shrinkFactor } from './pass-series.js';
import { LOAD_PHASE } from './rebuild-phase.js';
import type { RebuildOptions, RebuildPorts } from './rebuild-ports.js';
import { pollIntervalMs, type RebuildTargets, type Targets } from './rebuild-targets.js';
import { NodeBehindError, overtakenMax, type RebuildWriter } from './rebuild-writer.js';
import { receiveRecords } from './record-pages.js';
import { loadPartitionRows, type RebuildStart } from './snapshot-load.js';
import { selectRecords, type PartitionRecordsAtLogIndex } from './verification.js';

/**
 * Number of times that the horizon may overtake a rebuild in one partition before the rebuild starts
 * that partition from the newest snapshot instead of the base.
 */
const baseRestartsMax = 2;
/** The first replay divides the partitions with short logs into at most this many groups. */
const groupsMax = 16;
/** A partition's log counts as short if at most this many entries must be replayed. */
const shortLogEntriesMax = 1_000;

/**
 * The first step of a rebuild: fills the new tables, and keeps them close to the end of the log.
 * Partitions are loaded one at a time, because a replay holds a partition's whole state in memory.
 */
export class RebuildLoader {
  /** True if the rebuild has copied rows from the live table, because it could not replay them. */
  hasCopiedRows = false;
  /** The partitions whose load has begun and has not been completed. */
  private readonly incompleteLoads = new Set<PartitionId>();
  /** True during the load and `catchUp`, and false while the tables are indexed or verified. */
  private isApplyingLog = false;

  constructor(
    private readonly ports: RebuildPorts,
    private readonly version: ProjectionVersion,
    private readonly throttle: ProjectionJobThrottle,
    private readonly options: RebuildOptions,
    private readonly writer: RebuildWriter,
    private readonly targets: RebuildTargets,
  ) {}

  /** True while the rebuild only applies entries. Only then is its rate comparable with the log's. */
  get isCatchingUp(): boolean {
    return this.isApplyingLog && this.incompleteLoads.size === 0;
  }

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
      await this.waitForTurnToFinish();
      await this.catchUp();
    });
  }

  /** Repeats passes over all partitions until `PassSeries` ends them. Throws `CannotCatchUp`. */
  async catchUp(): Promise<void> {
    const { clock } = this.ports;
    const { throttle } = this;
    const series = new PassSeries(this.options.isAutomatic === true);
    this.isApplyingLog = true;
    for (let targets = await this.targets.copy(); ;) {
      const before = { time: clock.monotonic(), rows: throttle.spentRows, pauses: throttle.pauses };
      const applied = this.targets.distanceTo(targets);
      await this.advance(targets);
      targets = await this.targets.copy();
      // The duration of a pass that was paused says nothing about the job's speed.
      if (throttle.pauses !== before.pauses) continue;
      const arrived = this.targets.distanceTo(targets);
      const durationMs = clock.monotonic() - before.time;
      const isThrottled = throttle.hasLimited(throttle.spentRows - before.rows, durationMs);
      if (series.recordPass({ applied, arrived, durationMs, isThrottled })) break;
    }
    this.isApplyingLog = false;
  }

  /**
   * Runs one pass, and waits until the rate limit allows further rows. If the horizon has overtaken
   * the new tables in a partition, that partition is loaded again.
   */
  async advance(
    targets: Targets,
    afterBatch?: (writing: Promise<void>) => Promise<void>,
  ): Promise<void> {
    const restarts = new Map<PartitionId, number>();
    // Rows without a checkpoint are left over from a load that was interrupted.
    const unloaded = [...targets.keys()].filter((partition) => {
      const cursor = this.version.cursors.get(partition);
      return cursor?.index === 0 && cursor.digest.rows > 0;
    });
    for (;;) {
      const [partition] = unloaded;
      try {
        if (partition === undefined) {
          await this.writer.replay(targets, LOAD_PHASE, afterBatch);
          return await this.throttle.turn();
        }
        const isSlow = (restarts.get(partition) ?? 0) > baseRestartsMax;
        const from = isSlow ? 'atSnapshot' : 'atOldestSnapshot';
        await this.loadPartition(partition, async () =>
          this.withKeptHistory(partition, await this.ports.source[from](partition)),
        );
        unloaded.shift();
      } catch (error) {
        const overtaken = partition ?? this.writer.lastReadPartition;
        if (this.ports.isCompacted?.(error) !== true || overtaken === null) throw error;
        const count = restarts.get(overtaken) ?? 0;
        if (count === overtakenMax) throw error;
        restarts.set(overtaken, count + 1);
        if (partition === undefined) unloaded.push(overtaken);
        // The discarded batch has advanced the cursors beyond the stored checkpoints.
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
    if (!backlog.isLarge || this.options.group?.defersBacklog === true) return;
    await writing;
    // A partition without a checkpoint must be loaded first.
    const loaded = backlog.startDrain().filter(([one]) => this.version.cursors.get(one)?.index);
    const remote = loaded.map(([one]) => one).filter((one) => this.ports.isRemote?.(one) === true);
    if (remote.length > 0) await this.ports.processor.pollCheckpoints(remote);
    await this.advance(this.targets.limit(loaded));
  }

  private async waitForTurnToFinish(): Promise<void> {
    const { throttle, writer } = this;
    const isBlocked = (): boolean => throttle.isPaused || writer.waitReason !== null;
    while (this.options.group?.tryToFinish(isBlocked) === false) {
      writer.waitReason = 'waiting for another rebuild to finish';
      await delay(this.ports.clock, pollIntervalMs);
      await throttle.turn();
      await this.drainBacklog();
    }
    writer.waitReason = null;
  }

  private async loadAllPartitions(): Promise<void> {
    const findStart = await this.chooseStartSource();
    this.isApplyingLog = true;
    // A resumed rebuild needs the new entries of the partitions that it has already loaded.
    for (const { partition, index } of this.version.cursors.values())
      if (index > 0) this.writer.backlog.keepAfter(partition, index);
    // Each partition is replayed soon after its load, before the horizon can move on. Among many
    // partitions, those with short logs are replayed in groups, so that they share transactions.
    const partitions = this.ports.partitions();
    const groupSize = Math.ceil(partitions.length / groupsMax);
    const group: PartitionId[] = [];
    const replayGroup = async (): Promise<void> =>
      this.advance(await this.targets.copy(group.splice(0)), (writing) =>
        this.drainBacklog(writing),
      );
    for (const partition of partitions) {
      if (this.version.cursors.get(partition)?.index === 0)
        await this.loadPartition(partition, () => findStart(partition));
      const index = this.version.cursors.get(partition)?.index ?? 0;
      if (groupSize === 1 || this.ports.source.head(partition) - index > shortLogEntriesMax)
        await this.replayUntilBuffered(partition);
      else if (group.push(partition) === groupSize) await replayGroup();
    }
    if (group.length > 0) await replayGroup();
  }

  /**
   * Replays a partition until its next entries are in memory, where the backlog can follow them.
   * Otherwise a later pass would have to restore the partition's state again. Gives up if the
   * replay is not faster than the writers.
   */
  private async replayUntilBuffered(partition: PartitionId): Promise<void> {
    for (let previous = Infinity; ;) {
      const targets = await this.targets.copy([partition]);
      const distance = this.targets.distanceTo(targets);
      await this.advance(targets, (writing) => this.drainBacklog(writing));
      const index = this.version.cursors.get(partition)?.index;
      if (index === undefined || this.ports.source.isReplayed?.(partition, index) !== true) return;
      if (distance === 0 || distance > previous * shrinkFactor) return;
      previous = distance;
    }
  }

  /** Replaces a partition's rows in the new tables with the rows from which its replay starts. */
  private async loadPartition(
    partition: PartitionId,
    findStart: () => Promise<RebuildStart | null>,
  ): Promise<void> {
    // A replica discards records that are read too slowly, which a low rate limit can cause. A
    // repeated load therefore receives all the records before it writes any.
    const isRepeated = this.incompleteLoads.has(partition);
    this.incompleteLoads.add(partition);
    await loadPartitionRows(this.ports.database, this.version, partition, {
      changesMax: Math.min(this.options.changesMax ?? 2_000, this.throttle.batchRowsMax),
      findStart: async () => {
        let start = await findStart();
        if (start === null) return null;
        this.writer.backlog.keepAfter(partition, start.index);
        if (!('rows' in start)) {
          const records = selectRecords(start, this.version);
          start = { ...start, records: isRepeated ? await receiveRecords(records) : records };
        }
        await this.writer.loadUpcomingErasures(partition, start.index);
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
      write: (batch) => this.writer.write(batch, LOAD_PHASE),
      turn: () => this.throttle.turn(),
      slices: new TimeSlicer(this.ports.clock),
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
   * instead if the tables hold no history and will not be compared with the live tables. The
   * current records may be ahead of the live tables, which prevents a comparison if those tables
   * have stopped on another node.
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
    if (!handler.rowsOf && this.options.isAutomatic === true) {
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
