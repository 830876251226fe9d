/**
 * All code of the server that depends on private parts of TypeORM.
 *
 * - The decorators and operators come from their own files, so a node without a database does not
 *   load the rest. That saves it 115 ms of CPU time and 19 MB of resident memory (`import()` of both
 *   forms in a new process, TypeORM 1.1 on Node 24). A moved file fails the start with its name.
 * - A query runner that sends its statements to a `SqlSession` saves a second pool, and lets a
 *   repository join the session's transaction. An unknown shape is an error, because TypeORM's own
 *   runner would leave that transaction.
 * - A listener on the driver's pool keeps a connection that closes early from ending the process.
 *   If the pool has an unknown shape, the node warns and relies on TypeORM's own listener.
 */
import { isObject, unknownShapeError, warnOfUnknownShape } from '@metad/foundation';
import type { Pool, PoolClient } from 'pg';
import type { DataSource, EntityManager, QueryRunner } from 'typeorm';
import type { SqlSession } from '../postgres/sql-database.js';

export { Column } from 'typeorm/decorator/columns/Column.js';
export { PrimaryColumn } from 'typeorm/decorator/columns/PrimaryColumn.js';
export { Entity } from 'typeorm/decorator/entity/Entity.js';
export { In } from 'typeorm/find-options/operator/In.js';
export { IsNull } from 'typeorm/find-options/operator/IsNull.js';
export { LessThan } from 'typeorm/find-options/operator/LessThan.js';
export { LessThanOrEqual } from 'typeorm/find-options/operator/LessThanOrEqual.js';
export { Not } from 'typeorm/find-options/operator/Not.js';
export { Raw } from 'typeorm/find-options/operator/Raw.js';

const hasMethod = (value: unknown, name: string): boolean =>
  isObject(value) && typeof value[name] === 'function';

/** Creates a data source that holds the metadata of one entity and never connects. */
export async function createOfflineDataSource(entity: new () => unknown): Promise<DataSource> {
  const { DataSource } = await import('typeorm');
  class OfflineDataSource extends DataSource {
    override async initialize(): Promise<this> {
      if (!hasMethod(this, 'buildMetadatas'))
        throw unknownShapeError('TypeORM', 'the method that builds the metadata of entities');
      await this.buildMetadatas();
      return this;
    }
  }
  const options = { type: 'postgres', synchronize: false } as const;
  return new OfflineDataSource({ ...options, entities: [entity] }).initialize();
}

const rejectTransaction = (): Promise<never> =>
  Promise.reject(
    new TypeError(
      'a TypeORM repository cannot begin or end a transaction; use SqlDatabase.transaction',
    ),
  );

/** Returns a manager of an offline data source that runs every statement on `session`. */
export function createSessionManager(dataSource: DataSource, session: SqlSession): EntityManager {
  const runner = dataSource.createQueryRunner();
  if (runner.manager.queryRunner !== runner || typeof runner.isTransactionActive !== 'boolean')
    throw unknownShapeError('TypeORM', 'the query runner of a manager');
  return Object.assign(runner, {
    async query(text: string, values: unknown[] = [], structured = false): Promise<unknown> {
      const { rows, count } = await session.run({ text, values });
      return structured ? { records: rows, raw: rows, affected: count } : rows;
    },
    // Stop TypeORM from starting its own transaction, because the `SqlSession` controls
    // transactions. If TypeORM sent a BEGIN, the connection would return to the pool with that
    // transaction still open.
    isTransactionActive: true,
    startTransaction: rejectTransaction,
    commitTransaction: rejectTransaction,
    rollbackTransaction: rejectTransaction,
  }).manager;
}

/** Returns the node-postgres connection on which a runner has its transaction. */
export async function connectionOf(runner: QueryRunner): Promise<PoolClient> {
  const connection: unknown = await runner.connect();
  if (!hasMethod(connection, 'query'))
    throw unknownShapeError('TypeORM', 'the connection of a query runner');
  return connection as PoolClient;
}

/**
 * Attaches an error listener to every new connection of an initialized data source. TypeORM attaches
 * its own only later, when it takes the connection from the pool.
 */
export function ignoreConnectionErrors({ driver }: DataSource): void {
  const pool: unknown = Reflect.get(driver, 'master');
  if (!hasMethod(pool, 'on')) {
    const consequence = 'a connection that closes during a migration may end the process';
    return warnOfUnknownShape('TypeORM', 'the connection pool', consequence);
  }
  (pool as Pool).on('connect', (client) => client.on('error', () => undefined));
}
