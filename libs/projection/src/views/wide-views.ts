/**
 * A release can give a table's views more columns without a rebuild, but not at the upgrade: PostgreSQL
 * cannot remove a column from a view in place, so the earlier release could no longer replace the
 * views. They stay narrow until a downgrade is impossible, and never become narrow again.
 */
import type { ProjectionDefinition } from '../handler/projection-handler.js';
import type { SqlSession } from '../postgres/sql-database.js';
import { quoteIdentifier } from '../table/statements.js';
import type { ProjectionTableDefinition } from '../table/table-shape.js';

export const viewNamesOf = (table: ProjectionTableDefinition): readonly string[] =>
  [table, ...(table.furtherViews ?? [])].map(({ name }) => quoteIdentifier(name));

export const withWideViews = (table: ProjectionTableDefinition): ProjectionTableDefinition => ({
  ...table,
  ...table.wideViews?.replaces,
});

/** Returns true if the table declares wide views, and the database has them. */
export async function hasWideViews(
  session: SqlSession,
  table: ProjectionTableDefinition,
): Promise<boolean> {
  if (!table.wideViews) return false;
  const { rows } = await session.run({
    text: `SELECT FROM unnest($1::text[]) name JOIN pg_attribute ON attrelid = to_regclass(name)
      WHERE attname = $2`,
    values: [viewNamesOf(table), table.wideViews.column],
  });
  return rows.length > 0;
}

/** Returns a projection's tables, with their wide views if `isWide` or if the database has those. */
export async function listTablesAsShown(
  session: SqlSession,
  { tables }: ProjectionDefinition,
  isWide = false,
): Promise<readonly ProjectionTableDefinition[]> {
  const shown: ProjectionTableDefinition[] = [];
  for (const table of tables) {
    const widens = table.wideViews && (isWide || (await hasWideViews(session, table)));
    shown.push(widens ? withWideViews(table) : table);
  }
  return shown;
}
