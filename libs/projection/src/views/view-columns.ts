// Decides which columns a table's view has. PostgreSQL can append a column to a view or rename one,
// but to remove or retype one it must drop the view, which any dependent object prevents.
import type { SqlSession } from '../postgres/sql-database.js';
import { quoteIdentifier } from '../table/statements.js';
import { PARTITION_COLUMN, sqlTypeOf } from '../table/table-definition.js';
import {
  hasColumn,
  type Column,
  type ColumnType,
  type ProjectionTableDefinition,
} from '../table/table-shape.js';

/** The comment by which a removed column is recognized. Views in existing databases have this text. */
const REMOVED_COMMENT = 'No longer declared; kept for the queries and objects that use this view';
/** Leaves room for a suffix within the 63 bytes of an identifier. */
const renamedPrefixCharsMax = 48;

/** The column types by their names in `pg_type`. */
const COLUMN_TYPE_OF: Readonly<Record<string, ColumnType>> = {
  text: 'text',
  int4: 'integer',
  int8: 'bigint',
  float8: 'number',
  bool: 'boolean',
  timestamptz: 'timestamp',
  jsonb: 'json',
  _text: 'textArray',
  numeric: 'sum',
};

/** Returns the columns that a table's view has in the database, in order. */
export async function readViewColumns(
  session: SqlSession,
  shape: ProjectionTableDefinition,
): Promise<readonly Column[]> {
  const { rows } = await session.run<Record<'name' | 'type' | 'about', string>>({
    text: `SELECT attname AS name, typname AS type,
        coalesce(col_description(attrelid, attnum), '') AS about
      FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
      WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped ORDER BY attnum`,
    values: [quoteIdentifier(shape.name)],
  });
  return rows.map((row) => ({ ...row, type: COLUMN_TYPE_OF[row.type] ?? 'text' }));
}

export const isRemovedColumn = ({ about }: Column): boolean => about === REMOVED_COMMENT;

/** Returns true if the table's view has every declared column that is not pending. */
export async function viewHasAllColumns(
  session: SqlSession,
  shape: ProjectionTableDefinition,
): Promise<boolean> {
  const shown = (await readViewColumns(session, shape)).filter((one) => !isRemovedColumn(one));
  return shape.columns.every((column) => column.isPending === true || hasColumn(shown, column));
}

/**
 * Leaves out the pending columns, except those that the view has already. A rebuild that began
 * before a change took effect therefore cannot hide the change's columns again.
 */
export const withoutPendingColumns = (
  shape: ProjectionTableDefinition,
  shown: readonly Column[],
): ProjectionTableDefinition => ({
  ...shape,
  columns: shape.columns.filter((column) => column.isPending !== true || hasColumn(shown, column)),
});

/**
 * Returns `shape` with the view's undeclared columns added, so that the view can be replaced in
 * place. Such a column is renamed if a column of another type needs its name, even a pending one:
 * queries would otherwise read null just after the change has taken effect. Dependent views refer
 * to columns by number, so they keep working.
 */
export async function keepRemovedColumns(
  session: SqlSession,
  shape: ProjectionTableDefinition,
  shown: readonly Column[],
): Promise<ProjectionTableDefinition> {
  const declared = shape.writes === 'sum' ? shape.columns : [...shape.columns, PARTITION_COLUMN];
  const removed: Column[] = [];
  for (const [at, column] of shown.entries()) {
    if (hasColumn(declared, column)) continue;
    let { name } = column;
    if (declared.some((other) => other.name === column.name)) {
      name = `${name.slice(0, renamedPrefixCharsMax)} (removed ${at + 1})`;
      await session.run({
        text: `ALTER TABLE ${quoteIdentifier(shape.name)}
          RENAME COLUMN ${quoteIdentifier(column.name)} TO ${quoteIdentifier(name)}`,
      });
    }
    removed.push({ ...column, name, about: REMOVED_COMMENT, past: `NULL::${sqlTypeOf(column)}` });
  }
  return { ...shape, columns: [...shape.columns, ...removed] };
}
