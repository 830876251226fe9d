import type { SqlSession } from '../postgres/sql-database.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { quoteIdentifier } from '../table/statements.js';
import { requiredIndexesOf } from '../table/table-definition.js';

interface StoredIndex {
  readonly isUnique: boolean;
  /** The text of the index from `USING` on, as PostgreSQL prints it. */
  readonly definition: string;
  /** The name of each column, or null for an expression. */
  readonly columns: readonly (string | null)[];
}

const SELECT_INDEXES = `
  SELECT indisunique AS "isUnique",
    substring(pg_get_indexdef(indexrelid) FROM ' (USING .*)$') AS definition,
    ARRAY(SELECT attname::text FROM unnest(indkey) WITH ORDINALITY part (number, place)
      LEFT JOIN pg_attribute ON attrelid = indrelid AND attnum = number ORDER BY place) AS columns
  FROM pg_index WHERE indisvalid AND indrelid = $1::regclass`;

/** Matches a part of an index that is a column, with or without options such as `DESC`. */
const COLUMN_PART = /^[("\s]*(\w+)[)"\s]*(?:\s\w[\w\s".]*)?$/;

/**
 * Returns CREATE INDEX statements for the indexes that a projection's tables should have but lack.
 * An index may have been dropped, or its creation may have failed. Names are ignored. PostgreSQL
 * rewrites the text of expressions, so an index with expressions is recognized by the positions of
 * its columns and expressions. Only the catalog is read, which needs no privilege.
 */
export async function findMissingTableIndexes(
  session: SqlSession,
  version: ProjectionVersion,
): Promise<readonly string[]> {
  const missing: string[] = [];
  for (const { name, shape } of version.tables) {
    const table = quoteIdentifier(name);
    const { rows } = await session.run<StoredIndex>({ text: SELECT_INDEXES, values: [table] });
    const stored = new Set(rows);
    const { rows: names } = await session.run<Record<'name' | 'quoted', string>>({
      text: 'SELECT name, quote_ident(name) AS quoted FROM unnest($1::text[]) name',
      values: [[...shape.columns.map((column) => column.name), 'partition']],
    });
    const quotedNames = new Map(names.map((one) => [one.name, one.quoted]));
    const quote = (part: string): string => quotedNames.get(part) ?? part;
    for (const { isUnique, method, parts, isPartial } of requiredIndexesOf(shape)) {
      const where = isPartial ? ` WHERE (${quote(parts[0] ?? '')} IS NOT NULL)` : '';
      const definition = `USING ${method} (${parts.map(quote).join(', ')})${where}`;
      const isPlain = parts.every((part) => quotedNames.has(part));
      const columns = parts.map((part) => COLUMN_PART.exec(part)?.[1] ?? null).join();
      const found = [...stored].find(
        (one) =>
          one.isUnique === isUnique &&
          (isPlain ? one.definition === definition : one.columns.join() === columns),
      );
      if (!found)
        missing.push(`CREATE ${isUnique ? 'UNIQUE ' : ''}INDEX ON ${table} ${definition}`);
      else if (!isPlain) stored.delete(found);
    }
  }
  return [...new Set(missing)].sort();
}
