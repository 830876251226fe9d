/**
 * TypeORM repositories for the bookkeeping tables.
 *
 * TypeORM builds the statements and maps the rows, but it opens no connection: every statement runs
 * on a `SqlSession`. Repositories therefore share the pool, time-outs, schema and transactions of
 * `PgDatabase`, and they reject with the driver's own errors, which `sqlStateOf` can classify.
 *
 * To add a table, write its migration and a `*.entity.ts` class, and pass the class to
 * `typeOrmRepositoryForSession`. Import decorators and operators from
 * `@metad/projection/typeorm`. A static import of `typeorm` itself would load all of it on
 * nodes that have no database.
 */
import type { DataSource, ObjectLiteral, Repository } from 'typeorm';
import { createOfflineDataSource, createSessionManager } from '../typeorm/index.js';
import type { SqlSession } from './sql-database.js';

type EntityClass<T> = new () => T;

const dataSources = new Map<EntityClass<unknown>, Promise<DataSource>>();

/**
 * Returns the repository of `entity` on `session`. On a `SqlDatabase` each statement commits by
 * itself. To group statements, pass the session that `SqlDatabase.transaction` provides.
 */
export async function typeOrmRepositoryForSession<T extends ObjectLiteral>(
  session: SqlSession,
  entity: EntityClass<T>,
): Promise<Repository<T>> {
  const dataSource = dataSources.get(entity) ?? createOfflineDataSource(entity);
  dataSources.set(entity, dataSource);
  return createSessionManager(await dataSource, session).getRepository(entity);
}
