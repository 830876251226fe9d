import { delay, asLogIndex, type Clock, type LogIndex, type PartitionId } from '@metad/foundation';
import { loadProjectionCursors, reloadProjectionCursors } from '../checkpoint/checkpoint-store.js';
import {
  DatabaseWentBack,
  FencedError,
  type Checkpoint,
  type ProjectionCursor,
} from '../checkpoint/checkpoint.js';
import type { HistoryHorizon } from '../checkpoint/history-horizon.js';
import { loadDeadLetterBlockedRecords } from '../dead-letter/parked.js';
import { UpcomingErasures } from '../erasure/upcoming-erasures.js';
import { RecordLoadFailure, type ProjectionBatch } from '../processor/projection-batch.js';
import { prepareRowBatchForWrite, writeBatch } from '../processor/batch-writer.js';
import {
  sleepBeforeRetry,
  defaultBackOff,
  writeBatchWithRetry,
  describeFailure,
} from '../processor/delivery.js';
import type { ProjectionLogEntrySource, ProjectionLogReader } from '../processor/entry-source.js';
import { readPartitionIntoBatch, HandlerFailure, type EntryReader } from '../processor/feed.js';
import type { ProjectionProcessor } from '../processor/projection-processor.js';
import { recordKey, ProjectionVersion } from '../processor/projection-version.js';
import {
  classifySqlError,
  wrapTransactionAsDatabase,
  type SqlDatabase,
  type SqlSession,
} from '../postgres/sql-database.js';
import type { RowDigest } from '../table/row-digest.js';
import { analyzeTables } from '../table/table-statistics.js';
import { runWithBackgroundWork } from './background-work.js';
import { DeferredIndexes, IndexBuildFailed } from './deferred-indexes.js';
import type { ProjectionJobThrottle } from './job-throttle.js';
import { findMissingTableIndexes } from './missing-indexes.js';
import type { DonePhase, RebuildPhase } from './rebuild-phase.js';
import { receiveRecords } from './record-pages.js';
import { countDifferingRows } from './replaced-rows.js';
import { loadPartitionRows, type InheritedRows, type RebuildStart } from './snapshot-load.js';
import { activateProjectionVersion } from './version-catalog.js';
import {
  digestRecords,
  frozenCursors,
  verifyProjectionVersion,
  type PartitionRecordsAtLogIndex,
  type StateMachineRecordSource,
  type ExpectedDigestsByPartition,
  type VerificationDependencies,
  type VerificationReport,
} from './verification.js';

interface RebuildPorts {
  readonly source: ProjectionLogEntrySource & RebuildRecordSource;
  readonly database: SqlDatabase;
  readonly processor: ProjectionProcessor;
  readonly clock: Clock;
  readonly incarnation: string;
  partitions(): readonly PartitionId[];
  /** Returns a partition's commit index in the cluster, or null if it cannot be determined now. */
  committed(partition: PartitionId): Promise<LogIndex | null>;
  /** Returns a partition's current records of a kind, or of all kinds if `kind` is null. */
  present(
    partition: PartitionId,
    kind: string | null,
  ): PartitionRecordsAtLogIndex | Promise<PartitionRecordsAtLogIndex>;
  /** Returns true if the partition's entries come from another node. Defaults to false. */
  isRemote?(partition: PartitionId): boolean;
  /** Returns true if a read failed because no replica of the partition could answer. */
  isUnreachable?(error: unknown): boolean;
  /** Returns true if a read failed because the log entries have been compacted. */
  isCompacted?(error: unknown): boolean;
  /** Removes erased rows from the existing history tables, before a rebuild can copy them. */
  applyMissedErasures?(throttle: ProjectionJobThrottle): Promise<void>;
}

export interface RebuildRecordSource extends StateMachineRecordSource {
  /**
   * Makes the head and the horizon of partitions current. Without this call, both are only lower
   * bounds for a partition that has no local replica.
   */
  refresh?(partitions: readonly PartitionId[]): Promise<void>;
  /** Frees the entries and replays that are kept for a reader. */
  release?(reader: ProjectionLogReader): void;
  /** Returns the partition's replicated horizon, up to which history is given up. */
  horizon(partition: PartitionId): HistoryHorizon;
  /** Returns the records in the partition's newest snapshot, or null if there is no snapshot. */
  atSnapshot(partition: PartitionId): Promise<PartitionRecordsAtLogIndex | null>;
  /**
   * Returns the records in the oldest snapshot after which no log entry is missing, or null if the
   * partition's whole log exists.
   */
  atOldestSnapshot(partition: PartitionId): Promise<PartitionRecordsAtLogIndex | null>;
}

export interface RebuildOptions {
  /**
   * Where the rebuild starts. `log` replays every entry that still exists, from the partition's base
   * or from the beginning. `snapshot` loads the newest state and then replays the log after it.
   */
  readonly source: 'log' | 'snapshot';
  readonly changesMax?: number;
  /**
   * Set to false to skip comparing the rebuilt tables with the live tables, when the live tables
   * are known to be unreliable.
   */
  readonly compareWithLive?: boolean;
  /**
   * If true, history tables start from the oldest usable snapshot instead of the newest, so that
   * they get every change that can still be replayed.
   */
  readonly prefersOldestSnapshot?: boolean;
  /** Supplies existing rows that a rebuild from a snapshot uses in place of the snapshot's records. */
  readonly inherit?: (partition: PartitionId) => Promise<InheritedRows | null>;
  /**
   * Supplies the live history rows up to `state`, for a rebuild from the log that cannot replay all
   * the entries after the horizon. Resolves to null if the live table needs to supply none.
   */
  readonly keepHistory?: (
    partition: PartitionId,
    state: PartitionRecordsAtLogIndex,
  ) => Promise<InheritedRows | null>;
}

interface RebuildProgress {
  /** Number of log entries that the rebuild has applied out of `total`, over all partitions. */
  readonly done: number;
  readonly total: number;
  readonly rows: number;
  readonly reason: string | null;
}

/**
 * Thrown when rebuilt tables fail verification. The tables are kept for inspection, but queries are
 * not switched to them.
 */
export class VerificationFailed extends Error {
  override readonly name = 'VerificationFailed';

  constructor(readonly report: VerificationReport) {
    super(
      `verification failed: table version ${report.version} of projection ${report.projection} ${report.missedErasures ? 'holds erased rows' : 'differs from the state machine'}`,
    );
  }
}

/**
 * Thrown to abort the switch to rebuilt tables when this node has applied fewer log entries than
 * the live tables contain. The switch does not wait for this node to catch up, because all writers
 * of the live tables are blocked meanwhile and this node may be disconnected.
 */
class NodeBehindError extends Error {
  constructor(what: string) {
    super(`this node has not caught up with the live tables: ${what}`);
  }
}

/**
 * A rebuild repeats catch-up passes over the log until one pass applies at most this many entries.
 * The new tables are then nearly up to date and can be activated.
 */
const nearEntries = 1_000;
/** Average number of new entries per partition at which the loaded partitions are updated. */
const followEntries = 250;
/** Interval between checks of how far this node has applied the log. */
const pollIntervalMs = 20;
/**
 * Maximum number of polls while a rebuild waits to reach the log index at which it will be
 * verified. If the rebuild does not get there, verification replays the log instead.
 */
const maxPolls = 500;
/**
 * Maximum number of polls for this node to apply missing log entries during the switch to rebuilt
 * tables. The limit is low because the switch blocks all writers of the live tables.
 */
const maxPollsWhileBlocking = 25;
/** Maximum time for which the switch to rebuilt tables waits for one reply of another node. */
const replyWhileBlockingMsMax = 2_000;
/** Maximum number of times that a rebuild reloads its checkpoints after a write conflict. */
const fencedMax = 10;
/**
 * Number of times that the horizon may overtake a rebuild in one partition before the rebuild starts
 * that partition from the newest snapshot instead of the base.
 */
const baseRestartsMax = 2;
/** Maximum number of times that the horizon may overtake a rebuild in a row before it fails. */
const overtakenMax = 10;

/**
 * Rebuilds a projection into a new set of tables (a new version) while the live tables stay in use.
 * When both sets have reached the same log index, queries are switched to the new tables. The new
 * tables have their own checkpoints, so an interrupted rebuild resumes where it stopped. Partitions
 * are processed one at a time to limit memory use.
 *
 * A job calls `build`, `verify` and `activate` in that order. `RebuildPhase` describes the phases.
 */
export class ProjectionRebuilder {
  /** True if the rebuild has copied rows from the live table, because it could not replay them. */
  hasCopiedRows = false;
  private readonly reader = { readerType: 'rebuild', replayOwner: null } as const;
  /** The partitions whose load has begun and has not been completed. */
  private readonly incompleteLoads = new Set<PartitionId>();
  /** Null for record tables, which are dropped if a job leaves them behind an erasure. */
  private readonly upcomingErasures: UpcomingErasures | null;
  private readonly indexes: DeferredIndexes;
  private isAnalyzed = false;
  private rows = 0;
  /** The number of entries in all partitions when `followLog` last applied the new ones. */
  private followedEntries = 0;
  private waitReason: string | null = null;
  private fencedRetries = 0;
  private overtakenRetries = 0;
  private phase: RebuildPhase = { name: 'load' };

  constructor(
    private readonly ports: RebuildPorts,
    readonly version: ProjectionVersion,
    private readonly throttle: ProjectionJobThrottle,
    private readonly options: RebuildOptions,
  ) {
    this.indexes = new DeferredIndexes(ports, version, throttle);
    const read: EntryReader['read'] = async (...args) => {
      await throttle.turn();
      return ports.source.read(...args);
    };
    this.upcomingErasures =
      version.name === 'history'
        ? new UpcomingErasures(ports.database, ports.incarnation, { read })
        : null;
  }

  progress(): RebuildProgress {
    const partitions = this.ports.partitions();
    const total = partitions.reduce((sum, p) => sum + this.ports.source.head(p), 0);
    const done = partitions.reduce((sum, p) => sum + (this.version.cursors.get(p)?.index ?? 0), 0);
    const reason = this.throttle.isPaused ? 'paused' : this.waitReason;
    return { done: Math.min(done, total), total, rows: this.rows, reason };
  }

  /**
   * Loads the checkpoints of the new tables, and applies log entries until the new tables have
   * nearly caught up with the live tables.
   */
  async build(): Promise<void> {
    await this.withRetry(async () => {
      await this.loadCheckpoints();
      await this.ports.source.refresh?.(this.ports.partitions());
      if (this.version.name === 'history') {
        // The target index must include the erasures that other nodes have just completed.
        await this.ports.processor.pollCheckpoints(this.ports.partitions());
        await this.ports.applyMissedErasures?.(this.throttle);
      }
      await this.loadAllPartitions();
    });
  }

  /**
   * Empties the new tables and gives them all their indexes. After `IndexBuildFailed`, a job calls
   * this method and starts again with `build`.
   */
  async restartWithIndexes(): Promise<void> {
    await this.withRetry(() => this.indexes.createOnEmptyTables());
    this.rows = 0;
    this.isAnalyzed = false;
  }

  /** Frees the log entries that are kept for the rebuild. Call this method when the job has ended. */
  release(): void {
    this.ports.source.release?.(this.reader);
  }

  private async loadAllPartitions(): Promise<void> {
    const findStart = await this.chooseStartSource();
    this.followedEntries = this.progress().total;
    // Each partition is replayed directly after its load, before the horizon can move on.
    for (const partition of this.ports.partitions()) {
      if (this.version.cursors.get(partition)?.index === 0)
        await this.loadPartition(partition, () => findStart(partition));
      await this.catchUp(partition);
    }
    // The log grows during the rebuild, so repeat until a pass applies only a few new entries.
    let before: number;
    do {
      before = this.countAppliedEntries();
      for (const partition of this.ports.partitions()) await this.catchUp(partition);
    } while (this.countAppliedEntries() - before > nearEntries);
  }

  /**
   * Applies the new entries of the loaded partitions while they are still in memory. Once they have
   * been evicted, reading them means restoring the partition's whole state a second time.
   * `writing` is the pending write of the caller, which must end first.
   */
  private async followLog(writing?: Promise<void>): Promise<void> {
    const { ports } = this;
    const newEntries = this.progress().total - this.followedEntries;
    if (newEntries < followEntries * ports.partitions().length) return;
    await writing;
    for (const partition of ports.partitions()) {
      const index = this.version.cursors.get(partition)?.index;
      if (!index || ports.isRemote?.(partition) === true) continue;
      if (ports.source.isReplayed?.(partition, index) !== false) continue;
      const phase = { name: 'advance', index: ports.source.head(partition) } as const;
      await this.runPhase(phase, () => this.catchUp(partition));
    }
    this.followedEntries = this.progress().total;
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
      changesMax: this.options.changesMax ?? 2_000,
      findStart: async () => {
        let start = await findStart();
        if (start === null) return null;
        if (isRepeated && !('rows' in start))
          start = { ...start, records: await receiveRecords(start.records) };
        await this.loadUpcomingErasures(partition, start.index);
        return start;
      },
      horizon: () => this.ports.source.horizon(partition),
      timeAfter: async (index) => {
        const [next] = await this.ports.source.read(partition, index, 1, this.reader);
        if (next) return next.time;
        const present = await this.ports.present(partition, null);
        present.close?.();
        return present.time;
      },
      createBatch: () => this.createBatch(partition),
      write: (batch) => this.write(batch),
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
   * Verifies the rebuilt tables. Throws `VerificationFailed` unless the stored rows match both the
   * checksum in their checkpoint and the records in the state machine. PostgreSQL creates the
   * deferred indexes while this node hashes the records and the stored rows.
   */
  async verify(): Promise<VerificationReport> {
    const { source, database, clock } = this.ports;
    const ports = { source, database, clock, turn: () => this.throttle.turn() };
    const report = await this.withRetry(async () => {
      const known = await this.prepareVerification(ports);
      // Each expected digest in `known` holds for one log index, so no further entry may be written
      // to the tables until the verification has taken its database snapshot.
      const found = await runWithBackgroundWork(
        (onSnapshot) => verifyProjectionVersion({ ...ports, onSnapshot }, this.version, known),
        (isRunning) =>
          this.withRetry(async () => {
            await this.createIndexes();
            while (isRunning()) {
              await this.followLog();
              await delay(clock, pollIntervalMs);
            }
          }),
      );
      return { ...found, missingIndexes: await findMissingTableIndexes(database, this.version) };
    });
    if (!report.equal) throw new VerificationFailed(report);
    return report;
  }

  private async createIndexes(): Promise<void> {
    do await this.followLog();
    while (await this.indexes.createNext());
  }

  private async analyze(): Promise<void> {
    if (!this.isAnalyzed) await analyzeTables(this.ports.database, this.version.tables);
    this.isAnalyzed = true;
  }

  /**
   * Throws `DatabaseWentBack` if the database has lost rows that this rebuild wrote. A write finds
   * such a loss only in its own partition, so a finished partition must be checked separately.
   */
  async checkForLostCommits(): Promise<void> {
    const stored = await this.withRetry(() => frozenCursors(this.ports.database, this.version));
    for (const { partition, index } of this.version.cursors.values()) {
      const found = stored.find((cursor) => cursor.partition === partition)?.index ?? 0;
      if (found >= index) continue;
      throw new DatabaseWentBack(
        `the rebuilt tables of projection ${this.version.name} are at index ${found} of partition ${partition}, but index ${index} had already been written`,
      );
    }
  }

  /**
   * Prepares the verification of the rebuilt tables. For each partition, computes the expected
   * checksum of the rows from the current records. Then advances the rebuilt tables to the
   * log index at which those records were read, so that verification need not replay the log again.
   */
  private async prepareVerification(
    ports: VerificationDependencies,
  ): Promise<ExpectedDigestsByPartition> {
    const digests = await runWithBackgroundWork(
      (startBackground) => {
        startBackground();
        return this.digestCurrentRecords(ports);
      },
      async (isRunning) => {
        await this.analyze();
        // The rebuild applies no log entries in this step. A GIN or SP-GiST index would prolong
        // the step until those entries are evicted from memory and must be replayed.
        while (isRunning()) if (!(await this.indexes.createNext({ isBTreeOnly: true }))) return;
      },
    );
    for (const [partition, { index }] of digests)
      await this.runPhase({ name: 'advance', index }, () => this.catchUpTo(index, partition));
    return digests;
  }

  private async digestCurrentRecords(
    ports: VerificationDependencies,
  ): Promise<ExpectedDigestsByPartition> {
    const { handler } = this.version.definition;
    const digests = new Map<PartitionId, { index: LogIndex; digest: RowDigest }>();
    for (const partition of handler.rowsOf ? this.ports.partitions() : []) {
      const { index, records } = await this.ports.present(partition, handler.kind ?? null);
      digests.set(partition, { index, digest: await digestRecords(ports, this.version, records) });
    }
    return digests;
  }

  private async catchUpTo(index: LogIndex, partition: PartitionId): Promise<void> {
    for (let look = 0; look < maxPolls; look += 1) {
      await this.catchUp(partition);
      if ((this.version.cursors.get(partition)?.index ?? index) >= index) return;
      await delay(this.ports.clock, pollIntervalMs);
    }
  }

  /** Runs `work` in the given phase, and then returns to the previous phase, even after an error. */
  private async runPhase<T>(phase: RebuildPhase, work: () => Promise<T>): Promise<T> {
    const previous = this.phase;
    this.phase = phase;
    try {
      return await work();
    } finally {
      this.phase = previous;
    }
  }

  /**
   * Returns the transaction that the rebuild's statements must join, or null if they use their own.
   * PGlite cannot run a second transaction beside the one that switches the tables.
   */
  private transactionToJoin(): SqlDatabase | null {
    const { phase } = this;
    return phase.name === 'switch' && phase.session.isExclusive
      ? wrapTransactionAsDatabase(phase.session)
      : null;
  }

  /**
   * Switches queries to the rebuilt tables. With the writers of the live tables blocked, it
   * advances the new tables to exactly the live checkpoints, compares the row digests, and
   * redirects the SQL views. Queries are not blocked. If a long query holds a lock on the views,
   * the writers resume and the switch is retried.
   *
   * Returns whether the old and new checkpoints were equal, or null if they were not compared.
   * Equal checkpoints do not prove that the stored rows are equal; see `countDifferingRows`.
   */
  activate(): Promise<boolean | null> {
    const { processor, database } = this.ports;
    let wasJoined = false;
    return this.withRetry(async () => {
      // On PGlite, the rebuild writes inside the transaction that switches the tables. If an
      // earlier attempt failed, those writes were rolled back, so reload the checkpoints.
      if (wasJoined) await this.loadCheckpoints();
      await this.analyze();
      // Indexes are absent if the job skipped `verify`, or if the database has lost commits since.
      await this.createIndexes();
      for (const partition of this.ports.partitions()) await this.catchUp(partition);
      return processor.exclusive(async () => {
        let done: DonePhase = { name: 'done' };
        await activateProjectionVersion(database, this.version, async (session, inUse) => {
          wasJoined = session.isExclusive === true;
          done = await this.catchUpWithLive(session, inUse);
        });
        processor.replace(this.version);
        this.phase = done;
        return done.comparison?.areCheckpointsEqual ?? null;
      });
    });
  }

  /**
   * Returns the number of rows in which the tables that `activate` replaced differ from the rebuilt
   * tables, or null if the two cannot be compared.
   */
  async countDifferingRows(): Promise<number | null> {
    const { phase } = this;
    if (phase.name !== 'done' || !phase.comparison) return null;
    const { source, database, clock } = this.ports;
    const ports = { source, database, clock, turn: () => this.throttle.turn() };
    return countDifferingRows(ports, phase.comparison.tables, (one) => source.horizon(one).index);
  }

  /**
   * Advances the rebuilt tables to the checkpoints of the live tables, whose writers are blocked.
   * Returns the phase that the rebuild enters when the transaction has committed.
   */
  private async catchUpWithLive(session: SqlSession, inUse: number | null): Promise<DonePhase> {
    const partitions = this.ports.partitions();
    const live = this.findLiveVersion();
    // Another node has just switched the projection to a different table version. Retry, because
    // this node will start using that version shortly.
    if (inUse !== null && inUse !== live?.version)
      throw new NodeBehindError(
        `another node has just switched the projection to table version ${inUse}`,
      );
    if (live) await reloadProjectionCursors(session, [live], partitions);
    // Copy the live tables' log positions now. A checkpoint poll that is already running could
    // overwrite them with older values.
    const cursors = live && !live.fault ? [...live.cursors.values()] : [];
    const liveCheckpoints = new Map(
      cursors.map((cursor) => [cursor.partition, cursor.checkpoint()]),
    );
    await this.runPhase({ name: 'switch', liveCheckpoints, session }, async () => {
      for (const partition of partitions) await this.replayPartition(partition);
    });
    if (!live || liveCheckpoints.size === 0 || this.options.compareWithLive === false)
      return { name: 'done' };
    const digests = new Map(
      [...this.version.cursors].map(([partition, { index, digest }]) => [
        partition,
        { index, digest: digest.clone() },
      ]),
    );
    const replaced = new ProjectionVersion(this.version.definition, live.version);
    const tables = { replaced, rebuilt: this.version, digests };
    const areCheckpointsEqual = this.compareCheckpoints(liveCheckpoints);
    return { name: 'done', comparison: { tables, areCheckpointsEqual } };
  }

  /**
   * Loads the checkpoints of the tables being rebuilt. Also loads the records that have dead
   * letters, because a resumed rebuild may already have stored some.
   */
  private async loadCheckpoints(): Promise<void> {
    const read = async (database: SqlDatabase): Promise<void> => {
      await loadProjectionCursors(
        database,
        this.version,
        this.ports.partitions(),
        this.ports.incarnation,
      );
      await loadDeadLetterBlockedRecords(database, this.version);
    };
    const transaction = this.transactionToJoin();
    if (transaction) await read(transaction);
    else await this.withRetry(() => read(this.ports.database));
    if (this.version.fault) throw new Error(this.version.fault.reason);
  }

  private countAppliedEntries(): number {
    return [...this.version.cursors.values()].reduce((sum, cursor) => sum + cursor.index, 0);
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
      this.waitReason = `waiting for partition ${partition}: this node is behind, or the partition has no leader`;
      await delay(this.ports.clock, pollIntervalMs);
      await this.throttle.turn();
    }
  }

  /**
   * Returns the log index up to which the rebuild applies a partition's entries. The new tables
   * must reach at least the checkpoint of the live tables. If the two will be compared, the new
   * tables must not go beyond that checkpoint either. The `advance` phase never passes its own index.
   */
  private targetIndex(partition: PartitionId): LogIndex {
    const live = this.findLiveVersion();
    const { phase } = this;
    const wanted = phase.name === 'advance' ? phase.index : this.ports.source.head(partition);
    if (!live || live.fault) return wanted;
    const checkpoints = phase.name === 'switch' ? phase.liveCheckpoints : live.cursors;
    const liveIndex = checkpoints.get(partition)?.index ?? asLogIndex(0);
    if (wanted < liveIndex) return phase.name === 'advance' ? wanted : liveIndex;
    return this.options.compareWithLive === false ? wanted : liveIndex;
  }

  private findLiveVersion(): ProjectionVersion | undefined {
    return this.ports.processor.versions.find((version) => version.name === this.version.name);
  }

  /**
   * Replays a partition. If the horizon has overtaken the new tables, or an earlier load was
   * interrupted, the partition is loaded again first.
   */
  private async catchUp(partition: PartitionId): Promise<void> {
    const { source } = this.ports;
    for (let restarts = 0; ; restarts += 1) {
      try {
        // Rows without a checkpoint are left over from a load that was interrupted.
        const cursor = this.version.cursors.get(partition);
        if (restarts > 0 || (cursor?.index === 0 && cursor.digest.rows > 0)) {
          const from = restarts > baseRestartsMax ? 'atSnapshot' : 'atOldestSnapshot';
          await this.loadPartition(partition, async () =>
            this.withKeptHistory(partition, await source[from](partition)),
          );
        }
        return await this.replayPartition(partition);
      } catch (error) {
        const isOvertaken = this.ports.isCompacted?.(error) === true;
        if (!isOvertaken || restarts === overtakenMax) throw error;
        // The discarded batch has advanced the cursor beyond the stored checkpoint.
        await this.loadCheckpoints();
      }
    }
  }

  /** Writes the rows of a partition's log entries to the new tables, up to `targetIndex`. */
  private async replayPartition(partition: PartitionId): Promise<void> {
    const isSwitching = this.phase.name === 'switch';
    let writing: Promise<void> = Promise.resolve();
    if (!isSwitching && this.ports.isRemote?.(partition) === true) {
      await this.ports.processor.pollCheckpoints([partition]);
      await this.refreshHead(partition);
    }
    // Another node may have written rows to the live tables for log entries that this node cannot
    // read yet. Wait until those entries are readable.
    for (
      let looks = 0;
      this.ports.source.head(partition) < this.targetIndex(partition);
      looks += 1
    ) {
      if (isSwitching && looks === maxPollsWhileBlocking)
        throw new NodeBehindError(`partition ${partition}`);
      const isHeadStale = looks === 0 && this.ports.isRemote?.(partition) === true;
      if (!isHeadStale) await delay(this.ports.clock, pollIntervalMs);
      if (!isSwitching) await this.throttle.turn();
      await this.refreshHead(partition);
    }
    try {
      for (;;) {
        if (!isSwitching) {
          await this.throttle.turn();
          const after = this.version.cursors.get(partition)?.index ?? 0;
          await this.loadUpcomingErasures(partition, after);
        }
        const batch = await this.readBatch(partition, writing);
        await writing;
        if (batch.isEmpty) return;
        writing = this.write(batch);
        // The next loop iteration awaits this write. Prevent an unhandled rejection until then.
        writing.catch(() => undefined);
        if (batch.erasure) await writing;
        if (this.phase.name === 'load') await this.followLog(writing);
      }
    } finally {
      await writing;
    }
  }

  private async loadUpcomingErasures(partition: PartitionId, after: number): Promise<void> {
    // The live tables can be ahead of the entries that this node can read.
    const end = Math.min(this.targetIndex(partition), this.ports.source.head(partition));
    await this.upcomingErasures?.load(partition, after, end);
  }

  private createBatch(partition: PartitionId): ProjectionBatch {
    const batch = this.ports.processor.createBatch();
    batch.omitsRow = (row) => this.upcomingErasures?.covers(partition, row) === true;
    return batch;
  }

  private async refreshHead(partition: PartitionId): Promise<void> {
    const refreshed = this.ports.source.refresh?.([partition]);
    if (refreshed) await this.waitForReply(partition, refreshed);
  }

  /**
   * Waits for a request about a partition. While the writers of the live tables are blocked, throws
   * `NodeBehindError` if another node does not reply in time.
   */
  private waitForReply<T>(partition: PartitionId, reply: Promise<T>): Promise<T> {
    if (this.phase.name !== 'switch' || this.ports.isRemote?.(partition) !== true) return reply;
    return new Promise((resolve, reject) => {
      const cancel = this.ports.clock.after(replyWhileBlockingMsMax, () =>
        reject(new NodeBehindError(`no replica of partition ${partition} replied in time`)),
      );
      reply.finally(cancel).then(resolve, reject);
    });
  }

  /**
   * Reads log entries into the next write batch. `writing` is the pending write of the previous
   * batch. If a handler fails, this method waits for that write and then reloads the checkpoints.
   */
  private async readBatch(
    partition: PartitionId,
    writing: Promise<void>,
  ): Promise<ProjectionBatch> {
    const changesMax = this.options.changesMax ?? 2_000;
    const limit = (): LogIndex => this.targetIndex(partition);
    const { ports, version, reader } = this;
    const source: EntryReader = {
      read: (...args) => this.waitForReply(partition, ports.source.read(...args)),
      keepAfter: (...args) => ports.source.keepAfter?.(...args),
    };
    for (;;) {
      const batch = this.createBatch(partition);
      try {
        const limits = { changesMax, readEntriesMax: 512, limit };
        while (!batch.erasure && batch.changes < changesMax && batch.entries < changesMax * 4) {
          if (!(await readPartitionIntoBatch(source, partition, [version], batch, limits, reader)))
            break;
        }
        return batch;
      } catch (error) {
        if (!(error instanceof HandlerFailure) || error.version.definition.onFailure === 'halt') {
          throw error;
        }
        const parked = { reason: error.message, hasLetter: false };
        this.version.parked.set(recordKey(error.change), parked);
        await writing;
        await this.loadCheckpoints();
      }
    }
  }

  private async write(batch: ProjectionBatch): Promise<void> {
    const transaction = this.transactionToJoin();
    // Inside the transaction that switches tables, a failed write cannot be retried on its own.
    // `activate` retries the whole transaction instead.
    if (transaction)
      await writeBatch({ ...this.ports, database: transaction }, prepareRowBatchForWrite(batch));
    else await this.writeWithRetry(batch);
    this.rows += batch.changes;
    this.throttle.spend(batch.changes);
  }

  private async writeWithRetry(batch: ProjectionBatch): Promise<void> {
    await writeBatchWithRetry(
      {
        ...this.ports,
        backOff: defaultBackOff,
        isStopped: () => this.throttle.isEnding,
        onWaiting: (reason) => {
          this.waitReason = reason;
        },
      },
      prepareRowBatchForWrite(batch),
    );
  }

  private compareCheckpoints(
    liveCheckpoints: ReadonlyMap<PartitionId, Checkpoint>,
  ): boolean | null {
    const different = [...this.version.cursors.values()].filter((cursor: ProjectionCursor) => {
      const other = liveCheckpoints.get(cursor.partition);
      return other?.index !== cursor.index || !other.digest.equals(cursor.digest);
    });
    if (different.length === 0) return true;
    // Two correct history tables have different digests while they are trimmed differently.
    const isHistory = this.version.definition.handler.rowsOf === undefined;
    const isTrimmed = different.every((one) => this.ports.source.horizon(one.partition).index > 0);
    return isHistory && isTrimmed ? null : false;
  }

  /**
   * Runs `work`, and retries it while the database is unreachable or a lock is unavailable. After a
   * write conflict, which can also mean that the database has lost commits, the rebuild's
   * checkpoints are reloaded before the retry. The same holds if the horizon has passed an index
   * that `work` needed, or if no replica could supply a partition's entries. Pausing or cancelling
   * the job interrupts the retries.
   */
  async withRetry<T>(work: () => Promise<T>): Promise<T> {
    for (let attempt = 0; ; attempt += 1) {
      try {
        const result = await work();
        this.waitReason = null;
        return result;
      } catch (error) {
        const isFenced = error instanceof FencedError && this.fencedRetries < fencedMax;
        const isOvertaken =
          this.ports.isCompacted?.(error) === true && this.overtakenRetries < overtakenMax;
        const isTransient = classifySqlError(error) === 'unavailable' && isRetryableError(error);
        const isUnread =
          error instanceof NodeBehindError || this.ports.isUnreachable?.(error) === true;
        if (!isFenced && !isOvertaken && !isTransient && !isUnread) throw error;
        if (isOvertaken) this.overtakenRetries += 1;
        this.waitReason = describeFailure(error);
        await sleepBeforeRetry(this.ports.clock, attempt);
        await this.throttle.turn();
        if (isFenced) this.fencedRetries += 1;
        // A failed read discards a batch that may have advanced the cursors. The live tables, on
        // which a verification job runs, are not reloaded: only the processor changes their cursors.
        const isLive = this.ports.processor.versions.includes(this.version);
        if (isFenced || ((isOvertaken || isUnread) && !isLive)) await this.loadCheckpoints();
      }
    }
  }
}

/**
 * Returns true if a rebuild should retry after the error: it comes from the database or its
 * connection. The rebuild's own errors have no error code, and without this check they would be
 * mistaken for a lost connection.
 */
function isRetryableError(error: unknown): boolean {
  // The messages of these errors quote other text, which may resemble a connection error.
  if ([HandlerFailure, RecordLoadFailure, IndexBuildFailed].some((type) => error instanceof type))
    return false;
  const { code, message } = error as Error & { readonly code?: unknown };
  return typeof code === 'string' || /connect|terminat|timeout/i.test(message);
}
