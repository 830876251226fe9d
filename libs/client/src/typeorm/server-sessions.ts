/**
 * Looks at the sessions of the client's transactions from outside, and ends them.
 *
 * PostgreSQL's `idle_in_transaction_session_timeout` does not cover a client that falls silent within a
 * statement, and its TCP keepalives do not reach past a pooler. So the transaction that waits for such a
 * session ends it. Each transaction holds a shared advisory lock that marks it as the client's and carries
 * its `timeoutMs`. A session without that mark, or of another role, is never ended. A role that may not take
 * advisory locks runs its transactions without the mark.
 */
import type { QueryRunner } from 'typeorm';
import { rejectOnAbort } from '../call/abort.js';
import type { PgPool } from './typeorm-internals.js';

/** One transaction of a server process. Behind a pooler, the process goes on to serve others. */
export interface Session {
  readonly pid: number;
  readonly startedAt: string;
}

/** A session that others wait for, and that waits for no lock itself. */
export interface Blocker {
  readonly pid: number;
  readonly application: string;
  /** True for a transaction of a read model or a checkpoint store that has the same login role. */
  readonly isPeer: boolean;
}

/** The first key of the advisory lock. It is "meta" in ASCII. */
const MARK = 0x6d657461;

const formatTime = (time: string): string =>
  `to_char(${time} AT TIME ZONE 'UTC', 'YYYYMMDDHH24MISSUS')`;
const IS_SESSION = `pid = $1 AND ${formatTime('xact_start')} = $2`;

/** A select list that yields the `Session` of the current transaction. */
export const SELECT_SESSION = `pg_backend_pid() AS pid, ${formatTime('now()')} AS "startedAt"`;

/** Returns an expression that marks the current transaction. */
export const selectMark = (timeoutMs: number): string =>
  `pg_advisory_xact_lock_shared(${MARK}, ${timeoutMs})`;

const MARKS = `SELECT pid, objid::bigint * interval '1 ms' AS timeout FROM pg_locks
  WHERE locktype = 'advisory' AND classid = ${MARK} AND objsubid = 2
    AND pid IN (SELECT pid FROM pg_stat_activity WHERE usename = session_user)`;

/** Waiters look six times per `timeoutMs`, so five sixths of it end a silent session within that time. */
const IS_SILENT = `state = 'active' AND wait_event_type = 'Client' AND state_change < now() - timeout * 5 / 6`;

const FIND_BLOCKERS = `WITH RECURSIVE blocking (pid) AS (
    SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity WHERE ${IS_SESSION}
    UNION SELECT unnest(pg_blocking_pids(pid)) FROM blocking
  ), marks AS (${MARKS})
  SELECT pid, coalesce(application_name, '') AS application, timeout IS NOT NULL AS "isPeer",
    CASE WHEN timeout IS NOT NULL AND (xact_start < now() - $3::float8 * interval '1 ms' OR ${IS_SILENT})
    THEN pg_terminate_backend(pid) END AS "isEnded"
  FROM blocking LEFT JOIN pg_stat_activity USING (pid) LEFT JOIN marks USING (pid)
  WHERE cardinality(pg_blocking_pids(pid)) = 0 ORDER BY pid`;

/**
 * Ends the peers that have fallen silent within a statement, from inside the transaction of `runner`. A
 * pooler may have no connection for `findBlockers`, because the silent peer and its waiters hold them all.
 */
export async function endSilentPeers(runner: QueryRunner): Promise<void> {
  const sql = `SAVEPOINT metad_peers; SET LOCAL ROLE NONE;
    SELECT pg_terminate_backend(pid) FROM pg_stat_activity JOIN (${MARKS}) marks USING (pid)
    WHERE datname = current_database() AND ${IS_SILENT}`;
  // A role that may not look at other sessions must still run its transaction.
  await runner.query(sql).catch(ignore);
  await runner.query('ROLLBACK TO SAVEPOINT metad_peers; RELEASE SAVEPOINT metad_peers');
}

export const describeBlockers = (blockers: readonly Blocker[]): string =>
  blockers
    .map(({ pid, application }) => `process ${pid}${application && ` (${application})`}`)
    .join(' and ');

const TOO_MANY_CONNECTIONS = '53300';
const ignore = (): void => {};
export const sqlStateOf = (error: unknown): unknown => (error as { code?: unknown } | null)?.code;

/** Every method asks over a new connection, because those of the pool may all be in use or lost. */
export class ServerSessions {
  constructor(
    private readonly pool: PgPool,
    private readonly timeoutMs: number,
  ) {}

  /** Returns true unless the session waits for its client, or the server does not answer. */
  isBusy({ pid }: Session): Promise<boolean> {
    return this.ask(
      `SELECT 1 FROM pg_stat_activity WHERE pid = $1 AND wait_event_type IS DISTINCT FROM 'Client'`,
      [pid],
    ).then(
      (rows) => rows.length > 0,
      (error: unknown) => sqlStateOf(error) === TOO_MANY_CONNECTIONS,
    );
  }

  /**
   * Returns the sessions that `session` waits for. It ends the peers that have fallen silent within a
   * statement, and those whose transaction is older than `peerAgeMsMax`.
   */
  async findBlockers({ pid, startedAt }: Session, peerAgeMsMax: number | null): Promise<Blocker[]> {
    return (await this.ask(FIND_BLOCKERS, [pid, startedAt, peerAgeMsMax])) as Blocker[];
  }

  /** Returns true if the session waits for a lock, or the server does not answer. */
  isBlocked({ pid, startedAt }: Session, waitMs: number): Promise<boolean> {
    const sql = `SELECT 1 FROM pg_stat_activity WHERE ${IS_SESSION} AND wait_event_type = 'Lock'`;
    return this.ask(sql, [pid, startedAt], waitMs).then(
      (rows) => rows.length > 0,
      () => true,
    );
  }

  /** Fails the running statement of the session, if it has one. Its transaction stays open. */
  async cancel({ pid, startedAt }: Session, waitMs: number): Promise<void> {
    const sql = `SELECT pg_cancel_backend(pid) FROM pg_stat_activity
      WHERE ${IS_SESSION} AND pid <> pg_backend_pid()`;
    await this.ask(sql, [pid, startedAt], waitMs).catch(ignore);
  }

  /** A server process notices a closed connection only after its statement, and keeps its locks until then. */
  async end({ pid, startedAt }: Session, waitMs: number): Promise<void> {
    const sql = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
      WHERE ${IS_SESSION} AND pid <> pg_backend_pid()`;
    await this.ask(sql, [pid, startedAt], waitMs).catch(ignore);
  }

  private async ask(
    sql: string,
    values: unknown[],
    waitMs = this.timeoutMs,
  ): Promise<readonly unknown[]> {
    const client = new this.pool.Client(this.pool.options);
    client.on('error', ignore);
    const run = async (): Promise<readonly unknown[]> => {
      await client.connect();
      // After `SET role`, PostgreSQL would hide what the sessions of the login role wait for.
      await client.query('BEGIN; SET LOCAL ROLE NONE', []);
      const { rows } = await client.query(sql, values);
      await client.query('COMMIT', []);
      return rows;
    };
    try {
      return await rejectOnAbort(run(), AbortSignal.timeout(waitMs));
    } finally {
      void client.end();
    }
  }
}
