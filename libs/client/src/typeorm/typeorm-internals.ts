/**
 * All code of the client that depends on private parts of TypeORM, or on the node-postgres objects
 * behind it. The client does not depend on node-postgres itself.
 *
 * | Private part                     | Gain                                       | If its shape is unknown   |
 * | -------------------------------- | ------------------------------------------ | ------------------------- |
 * | The pool and its connections     | A connection that hangs can be closed      | TypeORM's own transaction |
 * | The state of a connected driver  | Read models need no connections of theirs  | A pool for each schema    |
 * | The defaults of node-postgres    | Dates follow `parseInputDatesAsUTC`        | Dates are sent as local   |
 * | A copy of a query runner         | A handler's SQL sees its buffered rows     | An error                  |
 * | The type parsers of a connection | Buffered rows equal those of a query       | An error                  |
 *
 * Each fallback warns. The last two parts have none, because a handler would read wrong rows or
 * write outside its transaction.
 */
import { DataSource } from 'typeorm';
import type { DataSourceOptions, Driver, EntityManager, QueryRunner } from 'typeorm';
import { isObject, unknownShapeError, warnOfUnknownShape } from '@metad/foundation';

export interface PgClient {
  connect(): Promise<unknown>;
  query(text: string, values: unknown[]): Promise<{ readonly rows: readonly unknown[] }>;
  /** Fails the running statements, and keeps the pool from using the connection again. */
  end(): Promise<void>;
  on(event: 'error', listener: () => void): unknown;
}

export interface PgPool {
  readonly Client: new (options: object) => PgClient;
  readonly options: object;
  on(event: 'connect', listener: (client: PgClient) => void): unknown;
  listeners(event: 'connect'): unknown[];
}

export interface DriverDefaults {
  readonly parseInputDatesAsUTC?: boolean | undefined;
}

const hasMethods = (value: unknown, ...names: string[]): value is Record<string, unknown> =>
  isObject(value) && names.every((name) => typeof value[name] === 'function');

const isPool = (value: unknown): boolean =>
  hasMethods(value, 'Client', 'on', 'listeners') && isObject(value['options']);

function warnOfUnknownConnections(part: string): null {
  warnOfUnknownShape('TypeORM', part, 'timeoutMs does not apply to transactions');
  return null;
}

/** The driver drops its pool first, and a data source that borrows the pool stays initialized. */
export const isConnected = ({ isInitialized, driver }: DataSource): boolean =>
  isInitialized && !('master' in driver && driver.master === undefined);

/** Returns the pool of a connected data source's primary server, or null with a warning. */
export function findPool({ driver }: DataSource): PgPool | null {
  const pool: unknown = Reflect.get(driver, 'master');
  return isPool(pool) ? (pool as PgPool) : warnOfUnknownConnections('the connection pool');
}

/** Takes the result of `QueryRunner.connect`. Returns null with a warning if that is unknown. */
export const asPgClient = (connection: unknown): PgClient | null =>
  hasMethods(connection, 'end')
    ? (connection as unknown as PgClient)
    : warnOfUnknownConnections('the connection of a query runner');

/** Returns the function with which the runner's connection parses the values of a type. */
export async function typeParserOf(
  runner: QueryRunner,
  oid: number,
): Promise<(text: string) => unknown> {
  const connection: unknown = await runner.connect();
  if (!hasMethods(connection, 'getTypeParser'))
    throw unknownShapeError('TypeORM', 'the connection of a query runner');
  const client = connection as { getTypeParser(oid: number, format: 'text'): () => unknown };
  return client.getTypeParser(oid, 'text');
}

export function driverDefaultsOf(driver: Driver): DriverDefaults {
  const postgres: unknown = Reflect.get(driver, 'postgres');
  if (isObject(postgres) && isObject(postgres['defaults'])) return postgres['defaults'];
  const consequence = 'read models ignore parseInputDatesAsUTC';
  warnOfUnknownShape('TypeORM', 'the defaults of node-postgres', consequence);
  return {};
}

/** The properties of the driver that connecting sets. Early versions of 0.3 lack `version`. */
const CONNECTED_PROPERTIES = [
  'master',
  'version',
  'database',
  'searchSchema',
  'isGeneratedColumnsSupported',
];

const doNothing = (): Promise<void> => Promise.resolve();

/**
 * Returns an uninitialized data source with the options of `source` and `changes`, which borrows
 * the pool of the primary server of `source`. It need not be destroyed.
 */
export function deriveDataSource(source: DataSource, changes: object): DataSource {
  const { replication, ...inherited } = source.options as DataSourceOptions & {
    readonly replication?: { readonly master: object };
  };
  const options = { ...inherited, ...changes } as DataSourceOptions;
  if (
    !isPool(Reflect.get(source.driver, 'master')) ||
    !hasMethods(source.driver, 'connect', 'afterConnect', 'disconnect')
  ) {
    warnOfUnknownShape('TypeORM', 'the driver', 'each schema of a read model has its own pool');
    // The pool closes its idle connections, and they do not keep the process alive until then.
    const extra = { ...(options.extra as object), allowExitOnIdle: true };
    const own = { ...options, ...replication?.master, extra, installExtensions: false };
    return new DataSource(own as DataSourceOptions);
  }
  const derived = new DataSource(options);
  const { driver } = derived;
  Object.assign(driver, { connect: doNothing, afterConnect: doNothing, disconnect: doNothing });
  for (const property of CONNECTED_PROPERTIES) {
    const get = (): unknown => Reflect.get(source.driver, property);
    Object.defineProperty(driver, property, { get });
  }
  return derived;
}

/**
 * Returns a manager in the transaction of `runner` whose every statement runs through `guard`.
 * The statements of `runner` itself, such as heartbeats and the checkpoint, do not.
 */
export function createGuardedManager(
  dataSource: DataSource,
  runner: QueryRunner,
  guard: (statement: () => Promise<unknown>) => Promise<unknown>,
): EntityManager {
  const guarded = Object.create(runner) as QueryRunner;
  const manager = dataSource.createEntityManager(guarded);
  Object.assign(guarded, {
    manager,
    query: (...args: Parameters<QueryRunner['query']>) => guard(() => runner.query(...args)),
    stream: (...args: Parameters<QueryRunner['stream']>) => guard(() => runner.stream(...args)),
  });
  // A manager without this runner would take another connection from the pool.
  if (manager.queryRunner !== guarded || guarded.isTransactionActive !== runner.isTransactionActive)
    throw unknownShapeError('TypeORM', 'the query runner of a manager');
  return manager;
}
