import { DataSource, type EntityManager } from 'typeorm';
import {
  TableBuffer,
  TableSet,
  type EntityType,
} from '../../../../libs/client/src/read-model/tables/index.js';
import { PostgresTransactions } from '../../../../libs/client/src/typeorm/postgres-transactions.js';
import { patienceMs } from '../../../fixtures/eventually.js';

let schemas = 0;
export const newSchema = (): string => `model_${(schemas += 1)}`;

/** The pool has one connection, so a test hangs if the code waits for a second one. */
export const connect = (url: string, options: object = {}): Promise<DataSource> =>
  new DataSource({ type: 'postgres', url, poolSize: 1, ...options }).initialize();

export function inTransaction<Result>(
  tables: TableSet,
  work: (manager: EntityManager) => Promise<Result>,
): Promise<Result> {
  return PostgresTransactions.of(tables.dataSource, patienceMs)!.run(work, 'READ COMMITTED');
}

/** Creates an empty schema. */
export async function openTables(
  source: DataSource,
  entities: EntityType<any>[],
  schema = newSchema(),
): Promise<TableSet> {
  await source.query(`CREATE SCHEMA "${schema.replaceAll('"', '""')}"`);
  return TableSet.open(source, schema, entities);
}

export async function createTables(...args: Parameters<typeof openTables>): Promise<TableSet> {
  const tables = await openTables(...args);
  await inTransaction(tables, (manager) => tables.createMissing(manager));
  return tables;
}

/** Runs one batch as the runtime does. */
export async function runBatch<Result>(
  tables: TableSet,
  work: (buffer: TableBuffer) => Result | Promise<Result>,
  buffer = new TableBuffer(tables),
  writesAtOnce = false,
): Promise<Result> {
  try {
    return await inTransaction(tables, async (manager) => {
      buffer.begin(manager, writesAtOnce ? 'at-once' : 'batched');
      try {
        const result = await work(buffer);
        await buffer.flush();
        return result;
      } finally {
        buffer.end();
      }
    });
  } catch (error) {
    buffer.discard();
    throw error;
  }
}

/** A logger for a data source, which collects the statements other than those of transactions. */
export function recordStatements(statements: string[]): object {
  const ignore = () => {};
  return {
    logQuery: (sql: string) =>
      void (
        /^(?:START|SET TRANS|COMMIT|SELECT (?:1$|pg_backend))/.test(sql) || statements.push(sql)
      ),
    logQueryError: ignore,
    logQuerySlow: ignore,
    logSchemaBuild: ignore,
    logMigration: ignore,
    log: ignore,
  };
}
