import { Client, Pool, TypeOverrides, types } from 'pg';
import type { ClientConfig, CustomTypesConfig, DatabaseError, PoolClient, QueryResult } from 'pg';
import { parseJson } from '@metad/foundation';
import { CopyQuery } from './copy-query.js';
import { markAndRethrow } from './database-outage.js';
import { quoteIdentifier } from '../table/statements.js';
import {
  describePreparedStatement,
  PreparedQuery,
  type PreparedStatement,
} from './prepared-query.js';
import { checkServer } from './server-check.js';
import type { ServerDescription, UsableServer } from './server-description.js';
import { lacksTls, ServerSelector, toConnectionFailure } from './server-selector.js';
import { runAsLoginRole, sqlStateOf } from './sql-database.js';
import { markTransactionSql, terminateTransactionsStatement } from './transaction-owner.js';
import type {
  SqlDatabase,
  SqlResult,
  SqlSession,
  SqlStatement,
  TransactionOptions,
} from './sql-database.js';

export interface PgDatabaseOptions {
  /** The database URL. A function is called for each new connection, so passwords can rotate. */
  readonly url: string | (() => string);
  readonly schema: string;
  readonly connectionsMax: number;
  /** A statement that runs longer than this timeout is cancelled, and its batch is retried. */
  readonly statementTimeoutMs: number;
  readonly connectTimeoutMs?: number;
  /** How long a statement waits for a lock. Default 10 s. */
  readonly lockMs?: number;
  /**
   * If true, timestamps are returned as strings. This avoids creating a `Date` for each of the many
   * timestamps in a query result.
   */
  readonly timesAsText?: boolean;
  /** The connection's name in `pg_stat_activity`. */
  readonly applicationName: string;
  /** The node that runs this pool's transactions. See `terminateTransactionsOf`. */
  readonly owner?: string;
}

const INSUFFICIENT_PRIVILEGE = '42501';
const defaultConnectTimeoutMs = 5_000;
/** A connection is closed after it has prepared this many statements, which frees outdated ones. */
const preparedStatementsMax = 1_024;

/** The prepared statements of one connection. */
interface PreparedStatements {
  /** The usable statements, by the names that callers give them. */
  readonly byName: Map<string, PreparedStatement>;
  /** The number of statements ever prepared, which makes their names on the server unique. */
  count: number;
}

/** Returns the current connection URL of the database, including its credentials. */
export const resolveDatabaseUrl = ({ url }: Pick<PgDatabaseOptions, 'url'>): string =>
  typeof url === 'string' ? url : url();

const selectorOf = (options: Omit<PgDatabaseOptions, 'connectionsMax'>): ServerSelector =>
  new ServerSelector(() => resolveDatabaseUrl(options), {
    ...pgClientTimeoutOptions(options),
    application_name: options.applicationName,
  });

/**
 * Returns the client class for a pool. The pool may create a client inside an event handler, where
 * an exception would end the process, so an invalid URL is reported by `connect` instead. Each client
 * is in `clients` until its connection ends.
 */
const clientOf = (selector: ServerSelector, clients: Set<Client>) =>
  function createClient(config?: ClientConfig): Client {
    try {
      const client = new Client({ ...config, ...selector.config() });
      clients.add(client);
      return client.once('end', () => clients.delete(client));
    } catch (error) {
      const connect = (done: (error: unknown) => void): void => process.nextTick(done, error);
      return Object.assign(new Client({ ssl: false }), { connect });
    }
  } as unknown as typeof Client;

/**
 * Implements `SqlDatabase` with its own node-postgres pool. Commits do not wait for the server's
 * disk (`synchronous_commit = off`): a crash loses the last transactions together with their
 * checkpoints, and they are replayed from the log.
 *
 * Every new connection is checked with `checkServer`. If it fails, the URL's other hosts are tried,
 * so the pool follows a failover. A connection that has become read-only is closed.
 *
 * Behind a pooler, such as PgBouncer in transaction mode, each transaction may run on a different,
 * shared server connection, so no state may outlive a transaction. In that case every statement
 * runs in a transaction that first applies the session settings, and no statement is prepared by
 * name.
 *
 * PGlite has one session for all connections, so it is treated as a pooler. It also gets INSERT in
 * place of COPY.
 */
export class PgDatabase implements SqlDatabase {
  /** True once a connection has shown that the server is PGlite. */
  isPglite = false;
  private readonly pool: Pool;
  private readonly settings: readonly string[];
  private readonly selector: ServerSelector;
  private readonly servers = new WeakMap<PoolClient, ServerDescription>();
  /** The prepared statements of each direct connection. */
  private readonly prepared = new WeakMap<PoolClient, PreparedStatements>();
  /** All connections of the pool, including those that are being opened. */
  private readonly clients = new Set<Client>();
  private readonly schema: string;
  /** The SQL that marks a transaction with its owner, or null if the pool has no owner. */
  private readonly ownerMark: string | null;
  /** True if the latest attempt to open a connection has failed. */
  private cannotConnect = false;

  constructor(options: PgDatabaseOptions) {
    const { schema, owner } = options;
    this.schema = schema;
    this.ownerMark = owner === undefined ? null : markTransactionSql(schema, owner);
    this.settings = settingsOf(options);
    this.selector = selectorOf(options);
    this.pool = new Pool({
      Client: clientOf(this.selector, this.clients),
      max: options.connectionsMax,
      ...pgClientTimeoutOptions(options),
      application_name: options.applicationName,
      types: typeParsers(options.timesAsText === true),
    });
    // The pool replaces an idle connection that breaks. If the server is still down, the next
    // caller gets the error.
    this.pool.on('error', () => undefined);
    // The server may close a connection in the same packet that opens it, before any listener is
    // attached. An unhandled `error` event would end the process.
    this.pool.on('connect', (client) => client.on('error', () => undefined));
  }

  /** Finds the first usable server of the URL, for a caller that opens its own connection. */
  static findServer(options: Omit<PgDatabaseOptions, 'connectionsMax'>): Promise<UsableServer> {
    return selectorOf(options).find().catch(markAndRethrow);
  }

  async run<R extends object>(statement: SqlStatement): Promise<SqlResult<R>> {
    try {
      return await this.withConnection((client) =>
        this.isDirect(client)
          ? this.runOn<R>(client, statement)
          : this.runTransaction(client, {}, (session) => session.run<R>(statement)),
      );
    } catch (error) {
      const { name, ...unnamed } = statement;
      if (name === undefined || !mayBeStaleStatement(error)) return markAndRethrow(error);
      return this.run(unnamed);
    }
  }

  transaction<T>(
    work: (session: SqlSession) => Promise<T>,
    options: TransactionOptions = {},
  ): Promise<T> {
    return this.withConnection((client) => this.runTransaction(client, options, work));
  }

  /**
   * Ends the sessions in which another pool's `owner` may block the writers of `table`; see
   * `terminateTransactionsStatement`. Returns their number. Read-only snapshot transactions are spared.
   * Rejects if neither this pool's current role nor its login role may signal those sessions.
   */
  async terminateTransactionsOf(owner: string, table: string, silentMs: number): Promise<number> {
    const statement = terminateTransactionsStatement(this.schema, owner, table, silentMs);
    // PGlite has one session, in which no other transaction is open during this one.
    return this.transaction(async (session) =>
      session.isExclusive === true ? 0 : (await session.run(statement)).count,
    ).catch(async (error: unknown) => {
      if (sqlStateOf(error) !== INSUFFICIENT_PRIVILEGE) throw error;
      return (await runAsLoginRole(this, statement)).count;
    });
  }

  /**
   * Closes all connections without waiting for the server, so that their statements reject at once.
   * The pool stays usable.
   */
  dropConnections(): void {
    for (const client of this.clients) client.connection.stream.destroy();
  }

  /**
   * If the pool's latest attempt to open a connection has failed, opens and closes another one. Rejects
   * if that fails too.
   */
  async recheckConnecting(): Promise<void> {
    if (!this.cannotConnect) return;
    await this.selector.find().catch(markAndRethrow);
    this.cannotConnect = false;
  }

  /** Closes the pool after the connections in use have been released. */
  close(): Promise<void> {
    return this.pool.end();
  }

  private async runTransaction<T>(
    client: PoolClient,
    { frozen, durable, lockMs, idleMs }: TransactionOptions,
    work: (session: SqlSession) => Promise<T>,
  ): Promise<T> {
    const settings = this.isDirect(client) ? [] : this.settingsFor(client);
    if (frozen) settings.push(IDLE_WITHOUT_LIMIT);
    if (durable) settings.push('synchronous_commit = on');
    if (lockMs !== undefined) settings.push(`lock_timeout = ${lockMs}`);
    const isExclusive = this.servers.get(client)?.backend === 'pglite';
    // The only session of PGlite must not end.
    if (idleMs !== undefined && !isExclusive)
      settings.push(`idle_in_transaction_session_timeout = ${idleMs}`);
    const begin = frozen
      ? 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY'
      : 'BEGIN ISOLATION LEVEL READ COMMITTED';
    const opening = [begin, ...settings.map((one) => `SET LOCAL ${one}`)];
    if (this.ownerMark !== null && !frozen && !isExclusive) opening.push(this.ownerMark);
    try {
      await client.query(opening.join('; ')).catch(markAndRethrow);
      const result = await work({
        isExclusive,
        run: <R extends object>(statement: SqlStatement) =>
          this.runOn<R>(client, statement).catch(markAndRethrow),
        ...(!isExclusive && { copyOut: (text) => copyOut(client, text).catch(markAndRethrow) }),
      });
      await client.query('COMMIT').catch(markAndRethrow);
      return result;
    } catch (error) {
      // A read-only connection is closed with its transaction open, so that a pooler discards its
      // server connection too.
      if (!isReadOnlyError(error)) await client.query('ROLLBACK').catch(() => undefined);
      throw error;
    }
  }

  private async runOn<R extends object>(
    client: PoolClient,
    { name, text, values = [], rows: copied, asInsert, replyTimeoutMs }: SqlStatement,
  ): Promise<SqlResult<R>> {
    if (asInsert && this.servers.get(client)?.backend === 'pglite')
      return this.runOn(client, asInsert());
    if (copied) return { rows: [], count: await client.query(new CopyQuery(text, copied)).done };
    const prepared = this.prepared.get(client);
    const query = { text, query_timeout: replyTimeoutMs, values: [...values] };
    if (!name || !prepared) {
      const { rows, rowCount } = await client.query<R>(query);
      return { rows, count: rowCount ?? 0 };
    }
    const known = prepared.byName.get(name);
    if (known?.text === text) {
      return client.query(new PreparedQuery<R>(known, values)).done.catch((error: unknown) => {
        if (mayBeStaleStatement(error)) prepared.byName.delete(name);
        throw error;
      });
    }
    prepared.count += 1;
    const unique = `metad ${prepared.count}`;
    const { rows, rowCount, fields }: QueryResult<R> = await client.query<R>({
      ...query,
      name: unique,
    });
    prepared.byName.set(name, describePreparedStatement(client, unique, text, fields));
    return { rows, count: rowCount ?? 0 };
  }

  /**
   * Runs `work` on a pooled connection and then releases it. The connection is closed after any
   * failure other than an ordinary SQL error.
   */
  private async withConnection<T>(work: (client: PoolClient) => Promise<T>): Promise<T> {
    const client = await this.acquire().catch(markAndRethrow);
    let broken = false;
    const onError = (): void => {
      broken = true;
    };
    client.on('error', onError);
    try {
      return await work(client);
    } catch (error) {
      broken ||= !isStatementError(error);
      throw error;
    } finally {
      client.removeListener('error', onError);
      client.release((this.prepared.get(client)?.count ?? 0) >= preparedStatementsMax || broken);
    }
  }

  /** Returns a checked connection. If the selected server is unusable, tries the other servers. */
  private async acquire(): Promise<PoolClient> {
    for (let isRetry = false; ; isRetry = true) {
      const { selected } = this.selector;
      try {
        return await this.connect();
      } catch (error) {
        if (this.pool.ending || isPoolExhausted(error)) throw error;
        this.cannotConnect = true;
        // Only the selector knows whether the host may be tried without TLS, and why that fails.
        if (isRetry && !lacksTls(error)) throw toConnectionFailure(error);
        await this.selector.replace(selected, error);
      }
    }
  }

  /** Takes a connection from the pool. A new connection is checked and configured first. */
  private async connect(): Promise<PoolClient> {
    const client = await this.pool.connect();
    if (this.servers.has(client)) return client;
    try {
      const server = await checkServer(client);
      this.servers.set(client, server);
      this.isPglite = server.backend === 'pglite';
      if (this.isDirect(client)) {
        const settings = [...this.settingsFor(client), READ_COMMITTED_BY_DEFAULT];
        await client.query(settings.map((one) => `SET ${one}`).join('; '));
        this.prepared.set(client, { byName: new Map(), count: 0 });
      }
      this.cannotConnect = false;
      return client;
    } catch (error) {
      client.release(true);
      throw error;
    }
  }

  private settingsFor(client: PoolClient): string[] {
    return [...this.settings, ...(this.servers.get(client)?.settings ?? [])];
  }

  private isDirect(client: PoolClient): boolean {
    return this.servers.get(client)?.backend === 'direct';
  }
}

/** Sets the isolation level of the statements that run outside an explicit transaction. */
const READ_COMMITTED_BY_DEFAULT = "default_transaction_isolation = 'read committed'";

function typeParsers(timesAsText: boolean): CustomTypesConfig {
  const parsers = new TypeOverrides();
  // `pg` would use the global `JSON.parse`, which may be wrapped or misread escaped keys.
  parsers.setTypeParser(types.builtins.JSON, parseJson);
  parsers.setTypeParser(types.builtins.JSONB, parseJson);
  if (timesAsText) parsers.setTypeParser(types.builtins.TIMESTAMPTZ, String);
  return parsers;
}

/**
 * Disables PostgreSQL's idle-in-transaction timeout for read-only snapshot transactions. Table
 * verification keeps such a transaction open for minutes while it replays the log, and the timeout
 * would abort it with SQLSTATE 25P03. The timeout is only meant for writers that hang while holding
 * locks.
 */
const IDLE_WITHOUT_LIMIT = 'idle_in_transaction_session_timeout = 0';

/**
 * Returns the client-side timeouts for a server that has stopped responding. They limit the wait
 * for a connection and for a statement, and TCP keep-alive detects dead idle connections.
 */
export const pgClientTimeoutOptions = ({
  statementTimeoutMs,
  connectTimeoutMs = defaultConnectTimeoutMs,
}: Pick<PgDatabaseOptions, 'statementTimeoutMs' | 'connectTimeoutMs'>) => ({
  connectionTimeoutMillis: connectTimeoutMs,
  query_timeout: statementTimeoutMs + 5_000,
  keepAlive: true,
  keepAliveInitialDelayMillis: 10_000,
});

const settingsOf = ({
  schema,
  statementTimeoutMs,
  lockMs = 10_000,
}: PgDatabaseOptions): readonly string[] => [
  `search_path = ${quoteIdentifier(schema)}`,
  'synchronous_commit = off',
  `statement_timeout = ${statementTimeoutMs}`,
  `lock_timeout = ${lockMs}`,
  'idle_in_transaction_session_timeout = 60000',
  'jit = off',
];

/** True for an SQL error that leaves the connection and its prepared statements usable. */
function isStatementError(error: unknown): boolean {
  const code = sqlStateOf(error);
  if (code === null || /^(08|25P03|57)/.test(code)) return false;
  return !isReadOnlyError(error) && !isStalePreparedStatement(error);
}

const isReadOnlyError = (error: unknown): boolean => sqlStateOf(error) === '25006';

/** True if the wait for a free connection timed out, which says nothing about the server. */
const isPoolExhausted = (error: unknown): boolean =>
  (error as Error).message === 'timeout exceeded when trying to connect';

/**
 * True if a prepared statement failed because a table change altered its result columns. The error
 * is recognized by its routine, because the message depends on `lc_messages`.
 */
const isStalePreparedStatement = (error: unknown): boolean =>
  sqlStateOf(error) === '0A000' && (error as DatabaseError).routine === 'RevalidateCachedQuery';

/**
 * True if a statement may succeed when it is prepared again. A prepared statement keeps its parameter
 * types, so after a column's type has changed it rejects valid values or finds no operator.
 */
const mayBeStaleStatement = (error: unknown): boolean =>
  isStalePreparedStatement(error) ||
  /^(22P02|2200[378]|42804|42883)$/.test(sqlStateOf(error) ?? '');

async function copyOut(client: PoolClient, text: string): Promise<readonly string[]> {
  const query = client.query(new CopyQuery(text));
  await query.done;
  return query.lines;
}
