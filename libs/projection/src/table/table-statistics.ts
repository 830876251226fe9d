import type { SqlSession } from '../postgres/sql-database.js';
import type { VersionedTable } from '../processor/projection-version.js';
import { quoteIdentifier } from './statements.js';
import { tableName, type TableShape } from './table-shape.js';

/**
 * The statistics target for label columns: the number of documents that PostgreSQL samples.
 *
 * PostgreSQL can find a page of labelled rows by scanning in list order, or by using the label
 * index and sorting. The first plan reads the whole table for a rare label, and the second reads
 * all rows of a frequent one. With the default target of 100, a rare label in the sample is
 * estimated at 1% of the rows, and the planner chooses the wrong plan.
 */
const STATISTICS_TARGET = 500;

/** Returns the statements that raise the statistics target of a new table's label columns. */
export const statisticsTargetStatements = (shape: TableShape, version: number): readonly string[] =>
  shape.columns
    .filter(({ name, type }) => type === 'json' && shape.filters.includes(name))
    .map(({ name }) => {
      const table = quoteIdentifier(tableName(shape, version));
      return `ALTER TABLE ${table} ALTER ${quoteIdentifier(name)} SET STATISTICS ${STATISTICS_TARGET}`;
    });

/** Runs ANALYZE on tables that were just filled, because autovacuum would do so minutes later. */
export async function analyzeTables(
  session: SqlSession,
  tables: readonly VersionedTable[],
): Promise<void> {
  for (const { name } of tables) await session.run({ text: `ANALYZE ${quoteIdentifier(name)}` });
}
