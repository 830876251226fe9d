/** An SQL statement. If it has a `name`, each connection prepares it once for each new text. */
export interface SqlStatement {
  readonly name?: string;
  readonly text: string;
  readonly values?: readonly unknown[];
  /**
   * The data for `COPY … FROM STDIN`, in COPY's text format. A statement cannot have both this
   * field and `values`.
   */
  readonly rows?: Buffer;
  /** Returns an INSERT of the same rows, for PGlite, which cannot run `COPY … FROM STDIN`. */
  readonly asInsert?: () => SqlStatement;
  /** How long the client waits for the reply, if the transaction has raised `statement_timeout`. */
  readonly replyTimeoutMs?: number;
}

export interface SqlResult<R> {
  readonly rows: readonly R[];
  readonly count: number;
}

/** Runs SQL statements, either inside a transaction or each on its own. */
export interface SqlSession {
  /**
   * True if this session is an open transaction on PGlite. PGlite blocks all other connections
   * until the transaction ends, so code in the transaction deadlocks if it waits for another
   * connection.
   */
  readonly isExclusive?: boolean;
  run<R extends object = Record<string, unknown>>(statement: SqlStatement): Promise<SqlResult<R>>;
  /**
   * Runs `COPY … TO STDOUT`, and returns the lines. Only a transaction has this method, and not on
   * PGlite.
   */
  copyOut?(text: string): Promise<readonly string[]>;
}

export interface TransactionOptions {
  /**
   * If true, the transaction reads one snapshot of the database, as verification requires. Default
   * false.
   */
  readonly frozen?: boolean;
  /**
   * If true, the commit waits until PostgreSQL has flushed it to disk. Use this for data that
   * cannot be recomputed from the Raft log, such as jobs, the set of tables, and which table
   * version is live. Default false.
   */
  readonly durable?: boolean;
  /** How long a statement waits for a lock. Defaults to the database's `lockMs` option. */
  readonly lockMs?: number;
  /** How long the transaction may be idle before PostgreSQL ends its session. Default 60 s. */
  readonly idleMs?: number;
}

/** A node's access to the PostgreSQL schema that holds the projections. */
export interface SqlDatabase extends SqlSession {
  /** Commits when `work` resolves and rolls back when it rejects. */
  transaction<T>(
    work: (session: SqlSession) => Promise<T>,
    options?: TransactionOptions,
  ): Promise<T>;
  close(): Promise<void>;
}

/**
 * Wraps an open transaction as a `SqlDatabase`. A transaction that is started on the result runs
 * inside the already open transaction of `session`.
 */
export const wrapTransactionAsDatabase = (session: SqlSession): SqlDatabase => ({
  run: (statement) => session.run(statement),
  transaction: (work) => work(session),
  close: async () => undefined,
});

/** Runs statements without parameters in one round trip. The first error skips the remaining ones. */
export async function runTogether(session: SqlSession, texts: readonly string[]): Promise<void> {
  if (texts.length > 0) await session.run({ text: texts.join(';\n') });
}

/**
 * Runs a statement that inspects or signals other sessions as the role that has logged in. PostgreSQL
 * attributes a session to that role, but checks the caller's current role. After `SET role`, the
 * caller therefore has no rights over the sessions of its own login role.
 */
export const runAsLoginRole = (
  database: SqlDatabase,
  statement: SqlStatement,
): Promise<SqlResult<object>> =>
  database.transaction(async (session) => {
    await session.run({ text: 'SET LOCAL ROLE NONE' });
    return session.run(statement);
  });

/**
 * Thrown when metad cannot use the database as a whole, for example because it is read-only or
 * rejects the login. The error has no SQLSTATE code, so it is classified as `unavailable`.
 */
export class DatabaseUnusableError extends Error {
  override readonly name = 'DatabaseUnusableError';
}

/** Thrown when the database cannot be used until an operator changes it or its URL. */
export class DatabaseMisconfiguredError extends DatabaseUnusableError {}

/**
 * True if waiting cannot remove a failure to open the database. The SQLSTATE codes stand for a
 * rejected login, a missing database, a missing privilege, and SQL or settings that the server lacks.
 */
export function isMisconfiguration(error: unknown): boolean {
  if (error instanceof DatabaseMisconfiguredError) return true;
  if (error instanceof DatabaseUnusableError) return isMisconfiguration(error.cause);
  return /^(28|3D000|42501|42601|42704)/.test(sqlStateOf(error) ?? '');
}

/** The classes of SQL failure, which determine whether the writer retries. */
type SqlFailure =
  /** The database is unreachable, overloaded, full, read-only or restarting. Wait and retry. */
  | 'unavailable'
  /** A column cannot hold a value, so the same batch would fail again. */
  | 'badData'
  /** Any other failure. It needs an operator's attention, and the writer retries slowly. */
  | 'other';

/** Returns the five-character SQLSTATE code of a PostgreSQL error, or null for other errors. */
export function sqlStateOf(error: unknown): string | null {
  const code = (error as { readonly code?: unknown } | null)?.code;
  // System error codes such as EPIPE also have five characters. No SQLSTATE class begins with E.
  return typeof code === 'string' && /^(?!E)[0-9A-Z]{5}$/.test(code) ? code : null;
}

export const isLockTimeout = (error: unknown): boolean => sqlStateOf(error) === '55P03';

/**
 * Classifies an error by its SQLSTATE code. An error without a code counts as a connection failure.
 * The exceptions are TypeError and RangeError, which indicate a bug in metad.
 */
export function classifySqlError(error: unknown): SqlFailure {
  if (error instanceof TypeError || error instanceof RangeError) return 'other';
  const code = sqlStateOf(error);
  if (code === null || /^(08|25006|25P03|40|53|55|57|58)/.test(code)) return 'unavailable';
  return /^(22|23)/.test(code) ? 'badData' : 'other';
}
