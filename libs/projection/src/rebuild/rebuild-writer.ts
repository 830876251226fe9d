import { delay, type LogIndex, type PartitionId } from '@metad/foundation';
import { loadProjectionCursors } from '../checkpoint/checkpoint-store.js';
import { FencedError } from '../checkpoint/checkpoint.js';
import { UpcomingErasures } from '../erasure/upcoming-erasures.js';
import {
  classifySqlError,
  wrapTransactionAsDatabase,
  type SqlDatabase,
} from '../postgres/sql-database.js';
import { prepareRowBatchForWrite, writeBatch } from '../processor/batch-writer.js';
import {
  sleepBeforeRetry,
  defaultBackoff,
  writeBatchWithRetry,
  describeFailure,
} from '../processor/delivery.js';
import { readPartitionIntoBatch, HandlerFailure, type EntryReader } from '../processor/feed.js';
import { RecordLoadFailure, type ProjectionBatch } from '../processor/projection-batch.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { IndexBuildFailed } from './deferred-indexes.js';
import { EntryBacklog, reduceEntry } from './entry-backlog.js';
import type { ProjectionJobThrottle } from './job-throttle.js';
import { LOAD_PHASE, type RebuildPhase } from './rebuild-phase.js';
import type { RebuildOptions, RebuildPorts } from './rebuild-ports.js';
import { pollIntervalMs, type RebuildTargets, type Targets } from './rebuild-targets.js';

/**
 * Thrown to abort the switch to rebuilt tables when this node has applied fewer log entries than
 * the live tables contain. The switch does not wait for this node to catch up, because all writers
 * of the live tables are blocked meanwhile and this node may be disconnected.
 */
export class NodeBehindError extends Error {
  constructor(what: string) {
    super(`this node has not caught up with the live tables: ${what}`);
  }
}

/** Thrown to abort the switch when the rebuilt tables are beyond the running version. */
export class AheadOfLiveError extends Error {
  constructor(partition: PartitionId) {
    super(`the live tables have not reached the rebuilt tables in partition ${partition}`);
  }
}

/** Thrown to delay the switch until an administrator's new index is visible and can be copied. */
export class UncommittedIndexError extends Error {
  constructor(table: string, pid: number) {
    super(`waiting for database session ${pid}, which is creating an index on ${table}`);
  }
}

/** Maximum number of times that the horizon may overtake a rebuild in a row before it fails. */
export const overtakenMax = 10;
/**
 * Maximum number of polls for this node to apply missing log entries during the switch to rebuilt
 * tables. The limit is low because the switch blocks all writers of the live tables.
 */
const maxPollsWhileBlocking = 25;
/** Maximum time for which the switch to rebuilt tables waits for one reply of another node. */
const replyWhileBlockingMsMax = 2_000;
/** Maximum number of times that a rebuild reloads its checkpoints after a write conflict. */
const fencedMax = 10;
/** The handlers process the entries of one read without yielding, so a read is small. */
const readEntriesMax = 64;

/** Applies log entries to the new tables of a rebuild, in every phase, and retries what fails. */
export class RebuildWriter {
  /** The number of rows that have been written. */
  rows = 0;
  /** The reason why the rebuild is waiting, or null if it is not. */
  waitReason: string | null = null;
  /** The partition whose entries were requested last. A failed read concerns this partition. */
  lastReadPartition: PartitionId | null = null;
  readonly backlog: EntryBacklog;
  /** Null for record tables, which are dropped if a job leaves them behind an erasure. */
  private readonly upcomingErasures: UpcomingErasures | null;
  private fencedRetries = 0;
  private overtakenRetries = 0;

  constructor(
    private readonly ports: RebuildPorts,
    private readonly version: ProjectionVersion,
    private readonly throttle: ProjectionJobThrottle,
    private readonly options: RebuildOptions,
    private readonly targets: RebuildTargets,
  ) {
    this.backlog = new EntryBacklog(ports.source, ports.clock, {
      reduce: (entry) => reduceEntry(entry, version),
    });
    const read: EntryReader['read'] = async (partition, after, entriesMax, reader) => {
      await throttle.turn();
      this.lastReadPartition = partition;
      return (
        this.backlog.peek(partition, after, entriesMax) ??
        ports.source.read(partition, after, entriesMax, reader)
      );
    };
    this.upcomingErasures =
      version.name === 'history'
        ? new UpcomingErasures(ports.database, ports.incarnation, { read })
        : null;
  }

  /** Loads the checkpoints of the tables being rebuilt. */
  async loadCheckpoints(phase: RebuildPhase = LOAD_PHASE): Promise<void> {
    const read = async (database: SqlDatabase): Promise<void> => {
      await loadProjectionCursors(
        database,
        [this.version],
        this.ports.partitions(),
        this.ports.incarnation,
      );
    };
    const transaction = transactionToJoin(phase);
    if (transaction) await read(transaction);
    else await this.withRetry(() => read(this.ports.database));
    if (this.version.fault) throw new Error(this.version.fault.reason);
  }

  /**
   * Writes the rows of the log entries up to `targets` to the new tables. A batch spans partitions,
   * and is read while the previous one is being written. The partitions are read one after another,
   * because a replay holds a partition's whole state in memory. `afterBatch` receives the pending
   * write of each batch.
   */
  async replay(
    targets: Targets,
    phase: RebuildPhase,
    afterBatch?: (writing: Promise<void>) => Promise<void>,
  ): Promise<void> {
    let writing: Promise<void> = Promise.resolve();
    if (phase.name === 'switch') await this.waitWhileBlocking(targets, phase);
    for (const partition of targets.keys()) {
      const cursor = this.version.cursors.get(partition);
      if (cursor) this.backlog.keepAfter(partition, cursor.index);
    }
    try {
      for (;;) {
        if (phase.name === 'load') {
          await this.throttle.turn();
          const ranges = this.findUnfinished(targets).map(([partition]) => ({
            partition,
            after: this.indexOf(partition),
            end: this.erasuresEnd(partition),
          }));
          if (ranges.length > 0) await this.upcomingErasures?.loadAll(ranges);
        }
        const batch = await this.readBatch(targets, phase);
        await writing;
        if (batch.isEmpty) return;
        const reached = [...targets.keys()].map((one) => [one, this.indexOf(one)] as const);
        writing = this.write(batch, phase).then(() => {
          for (const [partition, index] of reached) this.backlog.discardThrough(partition, index);
        });
        // The next loop iteration awaits this write. Prevent an unhandled rejection until then.
        writing.catch(() => undefined);
        if (batch.erasure) await writing;
        await afterBatch?.(writing);
      }
    } finally {
      await writing;
    }
  }

  async loadUpcomingErasures(partition: PartitionId, after: number): Promise<void> {
    await this.upcomingErasures?.load(partition, after, this.erasuresEnd(partition));
  }

  createBatch(partition: PartitionId): ProjectionBatch {
    const batch = this.ports.processor.createBatch();
    this.omitErasedRows(batch, partition);
    return batch;
  }

  async write(batch: ProjectionBatch, phase: RebuildPhase): Promise<void> {
    const transaction = transactionToJoin(phase);
    // Inside the transaction that switches tables, a failed write cannot be retried on its own.
    // `activate` retries the whole transaction instead.
    if (transaction)
      await writeBatch({ ...this.ports, database: transaction }, prepareRowBatchForWrite(batch));
    else await this.writeWithRetry(batch);
    this.rows += batch.changes;
    this.throttle.spend(batch.changes);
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
        const isEarly = error instanceof AheadOfLiveError || error instanceof UncommittedIndexError;
        if (!isFenced && !isOvertaken && !isTransient && !isUnread && !isEarly) throw error;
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

  private indexOf(partition: PartitionId): number {
    return this.version.cursors.get(partition)?.index ?? 0;
  }

  private findUnfinished(targets: Targets): [PartitionId, LogIndex][] {
    return [...targets].filter(([partition, index]) => this.indexOf(partition) < index);
  }

  /**
   * Returns the index up to which erasures are anticipated. It is not the target of the pass,
   * because the job must not write rows that the live tables have erased since the pass began.
   */
  private erasuresEnd(partition: PartitionId): number {
    // The live tables can be ahead of the entries that this node can read.
    const written = this.targets.findRunningVersion()?.cursors.get(partition)?.index ?? Infinity;
    return Math.min(written, this.ports.source.head(partition));
  }

  /** Makes `batch` omit the erased rows of `partition`. Call it before adding that partition's rows. */
  private omitErasedRows(batch: ProjectionBatch, partition: PartitionId): void {
    batch.omitsRow = (row) => this.upcomingErasures?.covers(partition, row) === true;
  }

  /** Waits briefly until this node can read the entries up to `targets`. Throws `NodeBehindError`. */
  private async waitWhileBlocking(targets: Targets, phase: RebuildPhase): Promise<void> {
    for (let polls = 0; ; polls += 1) {
      const unreadable = this.targets.findUnreadable(targets);
      const remote = unreadable.find((one) => this.ports.isRemote?.(one) === true);
      if (unreadable.length === 0) return;
      if (polls === maxPollsWhileBlocking) throw new NodeBehindError(`partition ${unreadable[0]}`);
      // The known head of a remote partition may merely be out of date.
      if (polls > 0 || remote === undefined) await delay(this.ports.clock, pollIntervalMs);
      if (remote !== undefined && this.ports.source.refresh)
        await this.waitForReply(remote, phase, this.ports.source.refresh(unreadable));
    }
  }

  /**
   * Waits for a request about a partition. While the writers of the live tables are blocked, throws
   * `NodeBehindError` if another node does not reply in time.
   */
  private waitForReply<T>(
    partition: PartitionId,
    phase: RebuildPhase,
    reply: Promise<T>,
  ): Promise<T> {
    if (phase.name !== 'switch' || this.ports.isRemote?.(partition) !== true) return reply;
    return new Promise((resolve, reject) => {
      const cancel = this.ports.clock.after(replyWhileBlockingMsMax, () =>
        reject(new NodeBehindError(`no replica of partition ${partition} replied in time`)),
      );
      reply.finally(cancel).then(resolve, reject);
    });
  }

  /** Reads log entries into the next write batch. */
  private async readBatch(targets: Targets, phase: RebuildPhase): Promise<ProjectionBatch> {
    const allowed = phase.name === 'load' ? this.throttle.batchRowsMax : null;
    const changesMax = Math.min(this.options.changesMax ?? 2_000, allowed ?? Infinity);
    const { backlog, version } = this;
    const source: EntryReader = {
      read: (partition, after, entriesMax) => {
        this.lastReadPartition = partition;
        return this.waitForReply(partition, phase, backlog.read(partition, after, entriesMax));
      },
      keepAfter: (partition, index) => backlog.keepAfter(partition, index),
    };
    const batch = this.ports.processor.createBatch();
    for (const [partition, target] of this.findUnfinished(targets)) {
      const limits = { changesMax, readEntriesMax, limit: () => target };
      this.omitErasedRows(batch, partition);
      while (await readPartitionIntoBatch(source, partition, [version], batch, limits)) {
        if (batch.erasure || batch.changes >= changesMax || batch.entries >= changesMax * 4)
          return batch;
      }
    }
    return batch;
  }

  private async writeWithRetry(batch: ProjectionBatch): Promise<void> {
    const { database } = this.ports;
    await writeBatchWithRetry(
      {
        ...this.ports,
        database: this.options.group?.databaseForBatch(database) ?? database,
        backoff: defaultBackoff,
        isStopped: () => this.throttle.isEnding,
        onWaiting: (reason) => {
          this.waitReason = reason;
        },
      },
      prepareRowBatchForWrite(batch),
    );
  }
}

/**
 * Returns the transaction that the rebuild's statements must join, or null if they use their own.
 * PGlite cannot run a second transaction beside the one that switches the tables.
 */
function transactionToJoin(phase: RebuildPhase): SqlDatabase | null {
  return phase.name === 'switch' && phase.session.isExclusive
    ? wrapTransactionAsDatabase(phase.session)
    : null;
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
