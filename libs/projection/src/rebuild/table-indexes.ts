/** Reads the indexes of a table, and distinguishes metad's own from those of an administrator. */
import { runTogether, type SqlDatabase, type SqlSession } from '../postgres/sql-database.js';
import { quoteIdentifier } from '../table/statements.js';
import { createTableStatements, primaryKeyName } from '../table/table-definition.js';
import { tableName, type ProjectionTableDefinition } from '../table/table-shape.js';

export interface TableIndex {
  readonly name: string;
  /** The text of the index from `USING` on, as PostgreSQL prints it. */
  readonly definition: string;
  readonly isValid: boolean;
  readonly isUnique: boolean;
  /** The text of the unique or exclusion constraint that owns the index, or null. */
  readonly constraint: string | null;
  /** The index's comment as an SQL literal, or null. */
  readonly commentSql: string | null;
}

/** The definition is found by the length of the text before it, because a name may contain `USING`. */
const SELECT_INDEXES = `
  SELECT i.relname AS name, indisvalid AS "isValid", indisunique AS "isUnique",
    substr(pg_get_indexdef(indexrelid), 1 + length(format('CREATE %sINDEX %I ON %I.%I ',
      CASE WHEN indisunique THEN 'UNIQUE ' END, i.relname, nspname, t.relname))) AS definition,
    (SELECT pg_get_constraintdef(c.oid) FROM pg_constraint c
      WHERE conindid = indexrelid AND conrelid = indrelid AND contype IN ('u', 'x')) AS constraint,
    quote_literal(obj_description(indexrelid, 'pg_class')) AS "commentSql"
  FROM pg_index JOIN pg_class i ON i.oid = indexrelid JOIN pg_class t ON t.oid = indrelid
    JOIN pg_namespace n ON n.oid = t.relnamespace
  WHERE indrelid = to_regclass($1) AND i.relname::text <> ALL ($2::text[])
  ORDER BY i.relname`;

/** Returns a table's indexes, including its primary key. A missing table has none. */
export async function readTableIndexes(
  session: SqlSession,
  table: string,
  omittedNames: readonly string[] = [],
): Promise<readonly TableIndex[]> {
  const values = [quoteIdentifier(table), omittedNames];
  const { rows } = await session.run<TableIndex>({ text: SELECT_INDEXES, values });
  // The definition is null if the index has just been dropped.
  return rows.filter(({ definition }) => (definition as string | null) !== null);
}

/** Returns the names that metad gives to a table's indexes, unless the table is append-only. */
export async function findOwnIndexNames(
  stored: ProjectionTableDefinition,
  version: number,
): Promise<readonly string[]> {
  // A stored declaration omits `missing`, so any JSON column may have an index of label pairs.
  const columns = stored.columns.map((column) => ({ ...column, missing: '{}' }));
  const { deferredIndexes } = await createTableStatements({ ...stored, columns }, version);
  const names = [...deferredIndexes.keys()].map((quoted) => quoted.slice(1, -1));
  return [primaryKeyName(tableName(stored, version)), ...names];
}

/**
 * Returns the indexes that a declaration gives its table. Their definitions identify metad's own
 * indexes that have other names: those of the history and of release 0.2, and recreated ones. Only
 * PostgreSQL knows how it prints an expression, so an empty table is created and rolled back.
 */
export async function findOwnIndexes(
  database: SqlDatabase,
  stored: ProjectionTableDefinition,
): Promise<readonly TableIndex[]> {
  // No view and no other table can have this name, which contains a capital.
  const shape = { ...stored, name: 'Trial' };
  const { table, deferredIndexes } = await createTableStatements(shape, 0);
  return database.transaction(async (session) => {
    await runTogether(session, ['SAVEPOINT trial', ...table, ...deferredIndexes.values()]);
    const indexes = await readTableIndexes(session, tableName(shape, 0));
    await session.run({ text: 'ROLLBACK TO SAVEPOINT trial' });
    return indexes;
  });
}

/**
 * Returns the process ID of a session that has not committed its CREATE INDEX on a table, or null.
 * The catalog does not show such an index yet, but the locks on the table and on the index do.
 */
export async function findIndexCreator(session: SqlSession, table: string): Promise<number | null> {
  const { rows } = await session.run<{ readonly pid: number }>({
    text: `SELECT pid FROM pg_locks t JOIN pg_locks i USING (pid, database, locktype)
      WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database())
        AND t.relation = to_regclass($1) AND t.mode = 'ShareLock' AND t.granted
        AND i.mode = 'AccessExclusiveLock' AND NOT EXISTS (SELECT FROM pg_class WHERE oid = i.relation)`,
    values: [quoteIdentifier(table)],
  });
  return rows[0]?.pid ?? null;
}
