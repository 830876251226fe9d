import type { DataSource } from 'typeorm';
import { omitQuietStatements } from '../../typeorm/quiet-logger.js';
import { deriveDataSource } from '../../typeorm/typeorm-internals.js';
import type { EntityType } from './tables.js';

/**
 * Returns a data source for the entities in `schema`, which borrows the primary's pool of `source`.
 * It keeps the options that affect names, values and logging, and runs no statement.
 */
export async function openPrivateDataSource(
  source: DataSource,
  schema: string,
  entities: readonly EntityType[],
): Promise<DataSource> {
  return deriveDataSource(source, {
    schema,
    entities: [...new Set(entities)],
    namingStrategy: source.namingStrategy,
    logger: omitQuietStatements(source.logger),
    synchronize: false,
    dropSchema: false,
    migrationsRun: false,
    migrations: [],
    subscribers: [],
    cache: false,
  }).initialize();
}
