import type { DataSource, EntityManager, QueryRunner } from 'typeorm';
import { rejectOnAbort } from '../call/abort.js';
import { LOCK_NOT_AVAILABLE, LockTimeoutError, LockWatch } from './lock-watch.js';
import { markQuiet } from './quiet-logger.js';
import {
  endSilentPeers,
  SELECT_SESSION,
  selectMark,
  ServerSessions,
  sqlStateOf,
  type Blocker,
  type Session,
} from './server-sessions.js';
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
const INSUFFICIENT_PRIVILEGE = '42501';
/** A rollback that takes longer is waiting behind a statement whose result nobody needs. */
const rollbackMsMax = 1_000;

/** The pools in which a transaction has timed out. Their next transaction first ends any silent peer. */
const poolsAfterTimeout = new WeakSet<PgPool>();

/** The pools whose role may not take the advisory lock that marks a transaction. */
const poolsWithoutMarks = new WeakSet<PgPool>();

/** Reaches the running statement of a transaction from outside. */
export interface StatementControl {
  /** Returns true if the statement waits for a lock, or if that cannot be found out. */
  isBlocked(): Promise<boolean>;
  cancel(): Promise<void>;
}

/** A look at a statement, and its cancellation, wait this long for the server. */
const controlMsMax = 3_000;
const NO_CONTROL: StatementControl = {
  isBlocked: () => Promise.resolve(true),
  cancel: () => Promise.resolve(),
};
const controls = new WeakMap<QueryRunner, StatementControl>();

export const statementControlOf = (runner: QueryRunner): StatementControl =>
  controls.get(runner) ?? NO_CONTROL;

const ignore = (): void => {};
const ignoreErrorEvents = (client: PgClient): void => void client.on('error', ignore);

export interface TransactionOptions {
  /** Values of PostgreSQL's settings, by name. */
  readonly settings?: Readonly<Record<string, string | number>>;
  /** Closes the connection, which fails the running statement. */
  readonly signal?: AbortSignal;
  /** Ends the transactions of other instances that have been in the way for this long. */
  readonly endsPeersAfterMs?: number | undefined;
  /** Omits the statements from the log of a read model's data source, unless they fail or are slow. */
  readonly isQuiet?: boolean | undefined;
  /** Is called repeatedly during a long wait for a lock, and with an empty list after it. */
  readonly onBlocked?: (blockers: readonly Blocker[]) => void;
}

function selectSetting([name, value]: [string, string | number]): string {
  const set = `set_config('${name}', '${value}', true)`;
  // PostgreSQL 17 added this setting.
  if (name !== 'transaction_timeout') return set;
  return `CASE WHEN current_setting('${name}', true) IS NOT NULL THEN ${set} END`;
}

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
    { settings = {}, signal, endsPeersAfterMs, isQuiet, onBlocked }: TransactionOptions = {},
  ): Promise<Result> {
    const { dataSource, pool, timeoutMs } = this;
    const createRunner = (): QueryRunner => {
      const created = dataSource.createQueryRunner('master');
      if (isQuiet) markQuiet(created);
      return created;
    };
    const runInTypeOrm = (): Promise<Result> => {
      const prepared = async (manager: EntityManager): Promise<Result> => {
        const selects = Object.entries(settings).map(selectSetting);
        if (selects.length > 0) await manager.query(`SELECT ${selects.join(', ')}`);
        return work(manager);
      };
      const own = createRunner();
      const running = isolation
        ? own.manager.transaction(isolation, prepared)
        : own.manager.transaction(prepared);
      return running.finally(() => own.release());
    };
    if (pool === null) return runInTypeOrm();
    const runner = createRunner();
    const client = asPgClient(await this.connect(runner, signal));
    if (client === null) return runner.release().then(runInTypeOrm);
    const sessions = new ServerSessions(pool, timeoutMs);
    let session: Session | undefined;
    let isLost = false;
    let closing: Promise<void> | undefined;
    const close = (): void => {
      void client.end();
      closing ??= session && sessions.end(session, rollbackMsMax);
    };
    const locks = new LockWatch(
      async () => (session ? sessions.findBlockers(session, endsPeersAfterMs ?? null) : []),
      onBlocked,
    );
    const stopHeartbeats = this.startHeartbeats(runner, locks, {
      isServerBusy: async () => session !== undefined && (await sessions.isBusy(session)),
      onLost: () => {
        isLost = true;
        poolsAfterTimeout.add(pool);
        void client.end();
      },
    });
    const peerTimer = endsPeersAfterMs && setInterval(() => void locks.look(), endsPeersAfterMs);
    signal?.addEventListener('abort', close);
    try {
      const begun = (session = await this.begin(runner, pool, isolation, settings));
      controls.set(runner, {
        isBlocked: () => sessions.isBlocked(begun, controlMsMax),
        cancel: () => sessions.cancel(begun, controlMsMax),
      });
      if (poolsAfterTimeout.delete(pool)) await endSilentPeers(runner);
      const result = await work(runner.manager);
      await runner.commitTransaction();
      return result;
    } catch (error) {
      const isLockTimeout = 'lock_timeout' in settings && sqlStateOf(error) === LOCK_NOT_AVAILABLE;
      if (isLockTimeout) poolsAfterTimeout.add(pool);
      const explained = isLockTimeout ? new LockTimeoutError(locks.latestBlockers, error) : error;
      const thrown = isLost ? this.timeoutError('answer', error) : explained;
      // A pooler discards its server connection too if the transaction is still open.
      if (sqlStateOf(error) === READ_ONLY_SQL_TRANSACTION) void client.end();
      const timer = setTimeout(close, rollbackMsMax);
      await runner.rollbackTransaction().catch(() => void client.end());
      clearTimeout(timer);
      throw thrown;
    } finally {
      signal?.removeEventListener('abort', close);
      clearInterval(peerTimer);
      stopHeartbeats();
      await runner.release();
      await closing;
    }
  }

  private async begin(
    runner: QueryRunner,
    pool: PgPool,
    isolation: 'READ COMMITTED' | undefined,
    settings: TransactionOptions['settings'],
  ): Promise<Session> {
    const { timeoutMs } = this;
    // The timeout makes PostgreSQL release the locks of an instance that is frozen or cut off.
    const all = Object.entries({ ...settings, idle_in_transaction_session_timeout: timeoutMs });
    const beginWith = async (...marks: string[]): Promise<Session> => {
      await runner.startTransaction(isolation);
      const selects = [SELECT_SESSION, ...marks, ...all.map(selectSetting)];
      return ((await runner.query(`SELECT ${selects.join(', ')}`)) as [Session])[0];
    };
    if (poolsWithoutMarks.has(pool)) return beginWith();
    try {
      return await beginWith(selectMark(timeoutMs));
    } catch (error) {
      // PostgreSQL checks the privilege even in a branch that is not taken, so no statement can test it.
      if (sqlStateOf(error) !== INSUFFICIENT_PRIVILEGE) throw error;
      await runner.rollbackTransaction();
      const session = await beginWith();
      poolsWithoutMarks.add(pool);
      return session;
    }
  }

  private async connect(runner: QueryRunner, signal: AbortSignal | undefined): Promise<unknown> {
    const connecting: Promise<unknown> = runner.connect();
    try {
      return await this.withTimeout(rejectOnAbort(connecting, signal), 'provide a connection');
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
    locks: LockWatch,
    { isServerBusy, onLost }: { isServerBusy: () => Promise<boolean>; onLost: () => void },
  ): () => void {
    /** The number of intervals for which the current heartbeat has waited, or 0 if there is none. */
    let waited = 0;
    const reset = (): void => {
      waited = 0;
      locks.endWait();
    };
    const beat = async (): Promise<void> => {
      waited += 1;
      if (waited === 1) return runner.query('SELECT 1').then(reset, reset);
      void locks.look();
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
