import { Client, Pool, types } from 'pg';
import type { ClientConfig, CustomTypesConfig, PoolClient, QueryResult } from 'pg';
import { CopyIn } from './copy-in.js';
import { quoted } from '../table/statements.js';
import { sqlStateOf } from './sql-database.js';
import type {
  SqlDatabase,
  SqlResult,
  SqlSession,
  Statement,
  TransactionOptions,
} from './sql-database.js';

export interface PgDatabaseOptions {
  /** A function is asked for every connection: passwords are renewed. */
  readonly url: string | (() => string);
  readonly schema: string;
  readonly connectionsMax: number;
  /** A statement that takes longer is cancelled; the batch is then tried again. */
  readonly statementTimeoutMs: number;
  readonly connectTimeoutMs?: number;
  /** How long a statement waits for a lock. Default 10 s. */
  readonly lockMs?: number;
  /** Points in time are read as text, not as dates: pages are full of them. */
  readonly timesAsText?: boolean;
  /** Shown in `pg_stat_activity`. */
  readonly applicationName: string;
}

/** What a connection leads to: its own server process, a transaction pooler, or PGlite. */
type Backend = 'direct' | 'pooler' | 'pglite';

const defaultConnectTimeoutMs = 5_000;

/** Where the database is now, and who this node is there. */
export const urlOf = ({ url }: Pick<PgDatabaseOptions, 'url'>): string =>
  typeof url === 'string' ? url : url();

const clientOf = (options: PgDatabaseOptions) =>
  class extends Client {
    constructor(config?: ClientConfig) {
      super({ ...config, connectionString: urlOf(options) });
    }
  };

/**
 * `SqlDatabase` over node-postgres, with a pool of its own. Commits do not wait for the server's
 * disk (`synchronous_commit = off`): a crash loses the last transactions whole, checkpoints
 * included, and the log brings them again.
 *
 * Behind a pooler, such as PgBouncer in transaction mode, each transaction may run on another
 * connection of the server, which others use as well. Nothing may outlive a transaction there: each
 * begins with the settings that a connection of the server's own gets once, single statements too,
 * and no statement is prepared by name.
 *
 * PGlite has one session for all connections, so it is treated as a pooler. It also gets INSERT in
 * place of COPY.
 */
export class PgDatabase implements SqlDatabase {
  private readonly pool: Pool;
  private readonly settings: readonly string[];
  private readonly backends = new WeakMap<PoolClient, Backend>();

  constructor(options: PgDatabaseOptions) {
    this.settings = settingsOf(options);
    this.pool = new Pool({
      Client: clientOf(options),
      max: options.connectionsMax,
      ...silenceLimits(options),
      application_name: options.applicationName,
      ...(options.timesAsText === true && { types: TIMES_AS_TEXT }),
    });
    // An idle connection that breaks is replaced by the pool; whoever needs one next sees the
    // state.
    this.pool.on('error', () => undefined);
    // The server may end a connection in the very bytes with which it opens it: then nobody
    // listens yet, and an error that nobody hears ends the process.
    this.pool.on('connect', (client) => client.on('error', () => undefined));
  }

  async run<R extends object>(statement: Statement): Promise<SqlResult<R>> {
    try {
      return await this.holding((client) =>
        this.isDirect(client)
          ? this.runOn<R>(client, statement)
          : this.within(client, {}, (session) => session.run<R>(statement)),
      );
    } catch (error) {
      const { name, ...unnamed } = statement;
      if (name === undefined || !isOutdated(error)) throw error;
      return this.run(unnamed);
    }
  }

  transaction<T>(
    work: (session: SqlSession) => Promise<T>,
    options: TransactionOptions = {},
  ): Promise<T> {
    return this.holding((client) => this.within(client, options, work));
  }

  /** Waits for connections in use. */
  close(): Promise<void> {
    return this.pool.end();
  }

  private async within<T>(
    client: PoolClient,
    { frozen, durable, lockMs }: TransactionOptions,
    work: (session: SqlSession) => Promise<T>,
  ): Promise<T> {
    const settings = this.isDirect(client) ? [] : [...this.settings];
    if (frozen) settings.push(IDLE_WITHOUT_LIMIT);
    if (durable) settings.push('synchronous_commit = on');
    if (lockMs !== undefined) settings.push(`lock_timeout = ${lockMs}`);
    const begin = frozen ? 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY' : 'BEGIN';
    try {
      await client.query([begin, ...settings.map((one) => `SET LOCAL ${one}`)].join('; '));
      const result = await work({
        isExclusive: this.backends.get(client) === 'pglite',
        run: (statement) => this.runOn(client, statement),
      });
      await client.query('COMMIT');
      return result;
    } catch (error) {
      await client.query('ROLLBACK').catch(() => undefined);
      throw error;
    }
  }

  private async runOn<R extends object>(
    client: PoolClient,
    { name, text, values, rows: copied, asInsert }: Statement,
  ): Promise<SqlResult<R>> {
    if (asInsert && this.backends.get(client) === 'pglite') return this.runOn(client, asInsert());
    if (copied) return { rows: [], count: await client.query(new CopyIn(text, copied)).done };
    const named = name && this.isDirect(client) ? { name } : {};
    const query = { text, values: values ? [...values] : [], ...named };
    const { rows, rowCount }: QueryResult<R> = await client.query<R>(query);
    return { rows, count: rowCount ?? 0 };
  }

  /** Gives the connection back; one that failed in any way is closed, whatever state it was in. */
  private async holding<T>(work: (client: PoolClient) => Promise<T>): Promise<T> {
    const client = await this.pool.connect();
    let broken = false;
    const onError = (): void => {
      broken = true;
    };
    client.on('error', onError);
    try {
      if (!this.backends.has(client)) await this.meet(client);
      return await work(client);
    } catch (error) {
      broken ||= !isStatementError(error);
      throw error;
    } finally {
      client.removeListener('error', onError);
      client.release(broken);
    }
  }

  /** A pooler names itself as the process to cancel, not the process that runs the statements. */
  private async meet(client: PoolClient): Promise<void> {
    const { rows } = await client.query<{ pid: number; version: string }>(
      'SELECT pg_backend_pid() AS pid, version()',
    );
    if (rows[0]?.version.includes('PGlite')) {
      this.backends.set(client, 'pglite');
      return;
    }
    const isDirect = rows[0]?.pid === (client as unknown as { processID: unknown }).processID;
    if (isDirect) await client.query(this.settings.map((one) => `SET ${one}`).join('; '));
    this.backends.set(client, isDirect ? 'direct' : 'pooler');
  }

  private isDirect(client: PoolClient): boolean {
    return this.backends.get(client) === 'direct';
  }
}

const TIME: number = types.builtins.TIMESTAMPTZ;
const TIMES_AS_TEXT: CustomTypesConfig = {
  getTypeParser: (type: number, format) =>
    type === TIME ? String : (types.getTypeParser(type, format) as (text: string) => unknown),
};

/**
 * A frozen view is kept open while a state machine is replayed up to it, which may take minutes:
 * the server's limit, against writers that hang while they hold locks, would end it (25P03).
 */
const IDLE_WITHOUT_LIMIT = 'idle_in_transaction_session_timeout = 0';

/**
 * The client's own limits, for a server that no longer answers at all: they end the wait for a
 * connection and for a statement, and find connections out that nobody uses.
 */
export const silenceLimits = ({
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
  `search_path = ${quoted(schema)}`,
  'synchronous_commit = off',
  `statement_timeout = ${statementTimeoutMs}`,
  `lock_timeout = ${lockMs}`,
  'idle_in_transaction_session_timeout = 60000',
  "timezone = 'UTC'",
  'jit = off',
];

/** The server answered with an error: the connection itself is sound, and its statements are. */
function isStatementError(error: unknown): boolean {
  const code = sqlStateOf(error);
  return code !== null && !/^(08|57)/.test(code) && !isOutdated(error);
}

/** The tables have changed since the statement was prepared: it would return other columns. */
const isOutdated = (error: unknown): boolean =>
  sqlStateOf(error) === '0A000' && /cached plan/.test((error as Error).message);
