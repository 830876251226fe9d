/**
 * Creates the secondary indexes of rebuilt tables. PostgreSQL builds an index from a full table much
 * faster than it maintains the index row by row. Each index has its own transaction, so an
 * interrupted rebuild creates only the remaining ones.
 *
 * A throttled rebuild has its indexes from the start, which is slower. So does one that starts
 * again because creating an index kept failing, for example at a pooler's query timeout or at
 * `temp_file_limit`.
 */
import { PeriodicTask, type Clock } from '@metad/foundation';
import {
  classifySqlError,
  isLockTimeout,
  runAsLoginRole,
  wrapTransactionAsDatabase,
  type SqlDatabase,
  type SqlSession,
} from '../postgres/sql-database.js';
import { describeFailure } from '../processor/delivery.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { quoteIdentifier } from '../table/statements.js';
import { createTableStatements, primaryKeyName } from '../table/table-definition.js';
import { analyzeTables } from '../table/table-statistics.js';
import { createDatabaseQueue } from './database-queue.js';
import type { ProjectionJobThrottle } from './job-throttle.js';
import { clearPartitionRows } from './snapshot-load.js';

interface IndexPorts {
  readonly database: SqlDatabase;
  readonly clock: Clock;
}

/** Replaces the usual statement timeout, because an index cannot be created in batches. */
const indexTimeoutMs = 6 * 60 * 60 * 1_000;
/** Interval between checks of whether the job has ended while an index is being created. */
const cancelCheckMs = 100;
/** Maximum number of attempts at one index. A pooler's query timeout looks like a lost connection. */
const attemptsMax = 3;

/**
 * Selects the index names in $4 that do not exist. The tables of a rollback stay as they are. So do
 * tables whose primary key is not named $3: release 0.2 created their indexes under other names.
 */
const SELECT_ABSENT_INDEXES = `
  SELECT name FROM projection_version, unnest($4::text[]) name
  WHERE projection = $1 AND version = $2 AND state = 'building'
    AND to_regclass(quote_ident($3)) IS NOT NULL AND to_regclass(name) IS NULL`;

const queueIndexBuild = createDatabaseQueue();

/** Thrown when the database cannot create an index from the full table. */
export class IndexBuildFailed extends Error {
  override readonly name = 'IndexBuildFailed';
}

/** The indexes and planner statistics that the tables of one rebuild still lack. */
export class DeferredIndexes {
  private failedAttempts = 0;
  private isAnalyzed = false;

  constructor(
    private readonly ports: IndexPorts,
    private readonly version: ProjectionVersion,
    private readonly throttle: ProjectionJobThrottle,
  ) {}

  async analyzeOnce(): Promise<void> {
    if (!this.isAnalyzed) await analyzeTables(this.ports.database, this.version.tables);
    this.isAnalyzed = true;
  }

  /** Makes the next call of `analyzeOnce` analyze the tables again. */
  outdateStatistics(): void {
    this.isAnalyzed = false;
  }

  /** Creates all absent indexes. Calls `write` before and after each, when the tables are writable. */
  async createAll(write: () => Promise<void>): Promise<void> {
    do await write();
    while (await this.createNext());
  }

  /** Creates one index with `build`. Returns false if none was absent. */
  async createNext({ isBTreeOnly = false } = {}): Promise<boolean> {
    const text = (await this.findAbsent()).find((one) => !isBTreeOnly || !/\sUSING\s/.test(one));
    if (text === undefined) return false;
    await this.build(text);
    return true;
  }

  /**
   * Runs a statement that creates or drops an index, which blocks writes to its table. Throws
   * `IndexBuildFailed` if another attempt is unlikely to succeed.
   */
  async build(text: string): Promise<void> {
    await this.throttle.turn();
    try {
      await queueIndexBuild(this.ports.database, () => this.create(text));
    } catch (cause) {
      if (this.throttle.isEnding || isLockTimeout(cause)) throw cause;
      this.failedAttempts += 1;
      if (classifySqlError(cause) === 'unavailable' && this.failedAttempts < attemptsMax)
        throw cause;
      this.failedAttempts = 0;
      throw new IndexBuildFailed(`failed to create an index: ${describeFailure(cause)}`, { cause });
    }
    this.failedAttempts = 0;
  }

  /** Deletes all rows of the new tables, resets their checkpoints, and creates the absent indexes. */
  async createOnEmptyTables(): Promise<void> {
    const { version } = this;
    const absent = await this.findAbsent();
    const work = async (session: SqlSession): Promise<void> => {
      for (const { name } of version.tables)
        await session.run({ text: `TRUNCATE ${quoteIdentifier(name)}` });
      for (const cursor of version.cursors.values())
        await clearPartitionRows(wrapTransactionAsDatabase(session), version, cursor);
      for (const text of absent) await session.run({ text });
    };
    await this.ports.database.transaction(work, { durable: true });
    this.outdateStatistics();
  }

  /** Returns the statements that create the absent indexes. */
  private async findAbsent(): Promise<string[]> {
    const { name: projection, version, tables } = this.version;
    const statements: string[] = [];
    for (const table of tables) {
      const { deferredIndexes } = await createTableStatements(table.shape, version);
      const { rows } = await this.ports.database.run<{ readonly name: string }>({
        text: SELECT_ABSENT_INDEXES,
        values: [projection, version, primaryKeyName(table.name), [...deferredIndexes.keys()]],
      });
      for (const [name, text] of deferredIndexes)
        if (rows.some((absent) => absent.name === name)) statements.push(text);
    }
    return statements;
  }

  /** Runs CREATE INDEX, and cancels the statement if the job is cancelled or the node stops. */
  private async create(text: string): Promise<void> {
    const { database, clock } = this.ports;
    // The transaction to cancel is identified by its start time as well as its process ID, because a
    // pooler may already have given that PostgreSQL process to another client.
    let transaction: { readonly pid: number; readonly start: string } | undefined;
    const cancelling = new PeriodicTask(clock, cancelCheckMs, async () => {
      if (!this.throttle.isEnding || !transaction) return;
      const cancel = {
        text: 'SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE pid = $1 AND xact_start = $2',
        values: [transaction.pid, transaction.start],
      };
      // If the cancellation fails, the next run of this periodic task repeats it.
      await runAsLoginRole(database, cancel).catch(() => undefined);
    });
    const work = async (session: SqlSession): Promise<void> => {
      const { rows } = await session.run<NonNullable<typeof transaction>>({
        text: `SELECT pg_backend_pid() AS pid, now()::text AS start,
        set_config('statement_timeout', '${indexTimeoutMs}', true)`,
      });
      [transaction] = rows;
      await session.run({ text, replyTimeoutMs: indexTimeoutMs });
    };
    cancelling.start();
    try {
      await database.transaction(work);
    } finally {
      await cancelling.stop();
    }
  }
}
