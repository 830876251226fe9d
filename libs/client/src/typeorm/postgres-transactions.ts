import type { DataSource, EntityManager, QueryRunner } from 'typeorm';
import { rejectOnAbort } from '../call/abort.js';
import {
  asPgClient,
  findPool,
  isConnected,
  type PgClient,
  type PgPool,
} from './typeorm-internals.js';

export const timeoutMsDefault = 30_000;
export const timeoutMsMin = 100;
const heartbeatsPerTimeout = 6;
const READ_ONLY_SQL_TRANSACTION = '25006';
const TOO_MANY_CONNECTIONS = '53300';

const ignore = (): void => {};
const ignoreErrorEvents = (client: PgClient): void => void client.on('error', ignore);
const sqlStateOf = (error: unknown): unknown => (error as { code?: unknown } | null)?.code;

/**
 * Runs transactions on the primary server of a data source, and closes the connections that TypeORM
 * would wait for or reuse forever: those that have stopped answering or have become read-only. No
 * setting outlives its transaction, so the connections may pass through a pooler.
 */
export class PostgresTransactions {
  private constructor(
    private readonly dataSource: DataSource,
    /** Null if TypeORM has an unknown shape. Its own transactions are then used. */
    private readonly pool: PgPool | null,
    private readonly timeoutMs: number,
  ) {}

  /** Returns null unless the data source is connected to PostgreSQL. */
  static of(dataSource: DataSource, timeoutMs: number): PostgresTransactions | null {
    if (dataSource.options.type !== 'postgres' || !isConnected(dataSource)) return null;
    const pool = findPool(dataSource);
    // The server may close a connection in the packet that opens it, before TypeORM has attached its
    // listener. An unhandled `error` event would end the process.
    if (pool !== null && !pool.listeners('connect').includes(ignoreErrorEvents))
      pool.on('connect', ignoreErrorEvents);
    return new PostgresTransactions(dataSource, pool, timeoutMs);
  }

  async run<Result>(
    work: (manager: EntityManager) => Promise<Result>,
    isolation?: 'READ COMMITTED',
  ): Promise<Result> {
    const { dataSource, pool } = this;
    const runInTypeOrm = (): Promise<Result> =>
      isolation ? dataSource.transaction(isolation, work) : dataSource.transaction(work);
    if (pool === null) return runInTypeOrm();
    const runner = dataSource.createQueryRunner('master');
    const client = asPgClient(await this.connect(runner));
    if (client === null) return runner.release().then(runInTypeOrm);
    let pid: number | undefined;
    let isLost = false;
    const stopHeartbeats = this.startHeartbeats(
      runner,
      async () => pid !== undefined && (await this.isBusy(pool, pid)),
      () => {
        isLost = true;
        void client.end();
      },
    );
    try {
      await runner.startTransaction(isolation);
      // The setting makes PostgreSQL release the locks of an instance that is frozen or cut off.
      [{ pid }] = (await runner.query(
        `SELECT pg_backend_pid() AS pid,
          set_config('idle_in_transaction_session_timeout', '${this.timeoutMs}', true)`,
      )) as [{ pid: number }];
      const result = await work(runner.manager);
      await runner.commitTransaction();
      return result;
    } catch (error) {
      const thrown = isLost ? this.timeoutError('answer', error) : error;
      // A pooler discards its server connection too if the transaction is still open.
      if (sqlStateOf(error) === READ_ONLY_SQL_TRANSACTION) void client.end();
      await runner.rollbackTransaction().catch(() => void client.end());
      throw thrown;
    } finally {
      stopHeartbeats();
      await runner.release();
    }
  }

  private async connect(runner: QueryRunner): Promise<unknown> {
    const connecting: Promise<unknown> = runner.connect();
    try {
      return await this.withTimeout(connecting, 'provide a connection');
    } catch (error) {
      connecting.then(() => runner.release()).catch(ignore);
      throw error;
    }
  }

  /**
   * Keeps a slow handler's transaction open until the returned function is called. A heartbeat also
   * waits behind a slow statement, so a connection is lost only if its server process is not busy.
   */
  private startHeartbeats(
    runner: QueryRunner,
    isServerBusy: () => Promise<boolean>,
    onLost: () => void,
  ): () => void {
    /** The number of intervals for which the current heartbeat has waited, or 0 if there is none. */
    let waited = 0;
    const reset = (): void => void (waited = 0);
    const beat = async (): Promise<void> => {
      waited += 1;
      if (waited === 1) return runner.query('SELECT 1').then(reset, reset);
      if (waited !== heartbeatsPerTimeout + 1) return;
      const isBusy = await isServerBusy();
      if (waited <= heartbeatsPerTimeout) return;
      if (isBusy) waited = 1;
      else onLost();
    };
    const timer = setInterval(() => void beat(), this.timeoutMs / heartbeatsPerTimeout);
    return () => {
      clearInterval(timer);
      reset();
    };
  }

  /** Asks over a new connection, because those of the pool may all be in use or lost. */
  private async isBusy(pool: PgPool, pid: number): Promise<boolean> {
    let client: PgClient | undefined;
    const ask = async (): Promise<boolean> => {
      client = new pool.Client(pool.options);
      ignoreErrorEvents(client);
      await client.connect();
      // After `SET role`, PostgreSQL would hide what the sessions of the login role wait for.
      await client.query('BEGIN; SET LOCAL ROLE NONE', []);
      const { rows } = await client.query(
        `SELECT 1 FROM pg_stat_activity WHERE pid = $1 AND wait_event_type IS DISTINCT FROM 'Client'`,
        [pid],
      );
      await client.query('COMMIT', []);
      return rows.length > 0;
    };
    try {
      return await this.withTimeout(ask(), 'answer');
    } catch (error) {
      return sqlStateOf(error) === TOO_MANY_CONNECTIONS;
    } finally {
      void client?.end();
    }
  }

  private withTimeout<Result>(promise: Promise<Result>, action: string): Promise<Result> {
    const controller = new AbortController();
    const timer = setTimeout(() => controller.abort(this.timeoutError(action)), this.timeoutMs);
    return rejectOnAbort(promise, controller.signal).finally(() => clearTimeout(timer));
  }

  private timeoutError(action: string, cause?: unknown): Error {
    const message = `the checkpoint database did not ${action} within ${this.timeoutMs} ms (timeoutMs)`;
    return new Error(message, { cause });
  }
}
