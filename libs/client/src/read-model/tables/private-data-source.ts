import { DataSource, type DataSourceOptions } from 'typeorm';
import type { EntityType } from './tables.js';

/** The properties of TypeORM's PostgreSQL driver that connecting sets. */
const CONNECTED_PROPERTIES = [
  'master',
  'version',
  'database',
  'searchSchema',
  'isGeneratedColumnsSupported',
];

const doNothing = (): Promise<void> => Promise.resolve();

/**
 * Returns a data source for the entities in `schema`, which borrows the primary's pool of `source`.
 * It keeps the options that affect names, values and logging, and runs no statement.
 */
export async function openPrivateDataSource(
  source: DataSource,
  schema: string,
  entities: readonly EntityType[],
): Promise<DataSource> {
  const { replication: _, ...options } = source.options as DataSourceOptions & {
    replication?: unknown;
  };
  const dataSource = new DataSource({
    ...options,
    schema,
    entities: [...new Set(entities)],
    namingStrategy: source.namingStrategy,
    logger: source.logger,
    synchronize: false,
    dropSchema: false,
    migrationsRun: false,
    migrations: [],
    subscribers: [],
    cache: false,
  } as DataSourceOptions);
  const { driver } = dataSource;
  Object.assign(driver, { connect: doNothing, afterConnect: doNothing, disconnect: doNothing });
  for (const property of CONNECTED_PROPERTIES) {
    const get = (): unknown => Reflect.get(source.driver, property);
    Object.defineProperty(driver, property, { get });
  }
  return dataSource.initialize();
}
