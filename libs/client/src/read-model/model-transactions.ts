import { setMaxListeners } from 'node:events';
import type { DataSource, EntityManager } from 'typeorm';
import { LOCK_NOT_AVAILABLE } from '../typeorm/lock-watch.js';
import { PostgresTransactions, type TransactionOptions } from '../typeorm/postgres-transactions.js';
import { describeBlockers, sqlStateOf, type Blocker } from '../typeorm/server-sessions.js';
import type { ReadModelError } from './read-model-handle.js';

/**
 * The settings that a read model depends on, and that an administrator may have changed for the
 * application's requests. Those that only give a handler's own SQL its meaning, such as `TimeZone`, stay.
 */
const REQUIRED_SETTINGS = {
  // A job compares and copies a whole table in one statement.
  statement_timeout: 0,
  transaction_timeout: 0,
  // The buffer reads rows as text and writes them back. This value keeps the order of day and month.
  datestyle: 'ISO',
  extra_float_digits: 3,
  array_nulls: 'on',
  // A replay must find the same rows, and a skipped entry must not end the session.
  gin_fuzzy_search_limit: 0,
  exit_on_error: 'off',
};

/** This is shorter than PostgreSQL's `deadlock_timeout`, so `pg_dump` is never chosen as a victim. */
const briefLockMsMax = 100;

/** Returns false, and changes nothing, if another session keeps `statement` from getting its locks at once. */
export async function runUnlessLocked(
  manager: EntityManager,
  statement: () => Promise<unknown>,
): Promise<boolean> {
  const [{ former }] = await manager.query<[{ former: string }]>(
    `SELECT current_setting('lock_timeout') AS former`,
  );
  await manager.query(`SAVEPOINT metad_lock; SET LOCAL lock_timeout = ${briefLockMsMax}`);
  try {
    await statement();
  } catch (error) {
    if (sqlStateOf(error) !== LOCK_NOT_AVAILABLE) throw error;
    await manager.query('ROLLBACK TO SAVEPOINT metad_lock');
    return false;
  }
  await manager.query(`SELECT set_config('lock_timeout', $1, true)`, [former]);
  return true;
}

/** Runs the transactions of one read model, and knows which of them wait for a lock. */
export class ModelTransactions {
  private readonly lockWaits = new Map<object, ReadModelError>();
  private interruption = createController();

  constructor(
    private readonly timeoutMs: number,
    private readonly warn: (message: string) => void,
  ) {}

  /** The oldest wait for a lock of a session that belongs to no read model or subscription. */
  get lockWait(): ReadModelError | null {
    return this.lockWaits.values().next().value ?? null;
  }

  async run<Result>(
    dataSource: DataSource,
    work: (manager: EntityManager) => Promise<Result>,
    options: Pick<TransactionOptions, 'endsPeersAfterMs' | 'isQuiet'> = {},
  ): Promise<Result> {
    const transactions = PostgresTransactions.of(dataSource, this.timeoutMs);
    if (transactions === null) throw new Error('the data source of the read models is closed');
    const key = {};
    // At a stricter default level, waiting for the lock of a row would end in a serialization failure.
    return transactions.run(work, 'READ COMMITTED', {
      settings: { ...REQUIRED_SETTINGS, lock_timeout: this.timeoutMs },
      signal: this.interruption.signal,
      ...options,
      onBlocked: (blockers) => this.noteBlockers(key, blockers),
    });
  }

  /** Fails the transactions that are running now. */
  interrupt(): void {
    this.interruption.abort();
    this.interruption = createController();
  }

  private noteBlockers(key: object, blockers: readonly Blocker[]): void {
    if (blockers.every(({ isPeer }) => isPeer)) return void this.lockWaits.delete(key);
    if (this.lockWaits.has(key)) return;
    const message = `a statement is waiting for a lock that ${describeBlockers(blockers)} holds`;
    if (message !== this.lockWait?.message) this.warn(message);
    const time = new Date().toISOString();
    this.lockWaits.set(key, { message, time, record: null, position: null });
  }
}

function createController(): AbortController {
  const controller = new AbortController();
  // Every transaction listens to this signal.
  setMaxListeners(0, controller.signal);
  return controller;
}
