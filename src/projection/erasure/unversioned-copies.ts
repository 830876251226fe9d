import pg from 'pg';
import type { Erasure, SqlDatabase } from '@metad/projection';
import { incarnationsSharing, type ForkedIncarnation } from '../history/forked-incarnation.js';
import { RETAINED_HISTORY_TABLE } from '../jobs/retained-history.js';

/** A table that holds copies of records, and that has neither a checkpoint nor a digest. */
export interface UnversionedCopy {
  /** The quoted name of the table, which must have a `namespace` column. */
  readonly table: string;
  /** The SQL expression for the kind of a row's record. */
  readonly kind: string;
  /** The SQL expression for the key of a row's record. */
  readonly key: string;
  /** An SQL condition that selects the rows which precede an erasure. Defaults to all rows. */
  precedes?(erasure: Pick<Erasure, 'partition' | 'index'>): string;
}

/** Number of 8 KiB pages that one statement examines, so that it ends within its timeout. */
const pagesPerStatement = 2_000;

/** Describes the table of retained history rows. Returns an empty list if there is no such table. */
export async function findRetainedHistory(
  database: SqlDatabase,
  own: ForkedIncarnation,
): Promise<readonly UnversionedCopy[]> {
  const { rows } = await database.run({
    text: 'SELECT WHERE to_regclass($1) IS NOT NULL',
    values: [RETAINED_HISTORY_TABLE],
  });
  return rows.map(() => ({
    table: RETAINED_HISTORY_TABLE,
    kind: 'kind',
    key: 'record_id',
    precedes: (entry) =>
      `(incarnation NOT IN (${incarnationsSharing(own, entry).map(pg.escapeLiteral).join(', ')})
        OR (partition = ${entry.partition} AND valid_from_index <= ${entry.index}))`,
  }));
}

/**
 * Deletes the rows that an erasure covers. The table is examined in ranges of pages, because it may
 * have no suitable index. `turn` is called before each statement, and throws to interrupt the work.
 */
export async function eraseFromCopy(
  database: SqlDatabase,
  copy: UnversionedCopy,
  erasure: Erasure,
  turn: () => void,
): Promise<void> {
  const { namespace, kind = null, key = null } = erasure.target;
  for await (const range of pageRangesOf(database, copy.table)) {
    turn();
    await database.run({
      text: `DELETE FROM ${copy.table} WHERE ctid >= $1::tid AND ctid < $2::tid AND namespace = $3
        AND ($4::text IS NULL OR ${copy.kind} = $4) AND ($5::text IS NULL OR ${copy.key} = $5)
        AND ${copy.precedes?.(erasure) ?? 'true'}`,
      values: [...range, namespace, kind, key],
    });
  }
}

/** Returns true if the table has any row that precedes a log position, whichever record it holds. */
export async function hasRowsBefore(
  database: SqlDatabase,
  copy: UnversionedCopy,
  position: Pick<Erasure, 'partition' | 'index'>,
): Promise<boolean> {
  const text = `SELECT FROM ${copy.table} WHERE ${copy.precedes?.(position) ?? 'true'} LIMIT 1`;
  return (await database.run({ text })).rows.length > 0;
}

/** Yields pairs of tuple ids that together cover a table. The second id of a pair is exclusive. */
export async function* pageRangesOf(
  database: SqlDatabase,
  table: string,
): AsyncGenerator<readonly [string, string]> {
  const { rows } = await database.run<{ readonly pages: number }>({
    text: `SELECT (pg_relation_size($1::regclass) / current_setting('block_size')::integer)::float8
      AS pages`,
    values: [table],
  });
  for (let page = 0; page < (rows[0]?.pages ?? 0); page += pagesPerStatement) {
    yield [`(${page},0)`, `(${page + pagesPerStatement},0)`];
  }
}

/** Describes all versions of the history table, for searches only: a deletion must move a digest. */
export async function findHistoryTables(
  database: SqlDatabase,
): Promise<readonly (UnversionedCopy & { readonly version: number })[]> {
  const { rows } = await database.run<{ readonly name: string; readonly version: number }>({
    text: `SELECT attrelid::regclass::text AS name, version FROM projection_version JOIN pg_attribute
      ON attrelid = to_regclass('history_v' || version) AND attname = 'record_id'
      WHERE projection = 'history'`,
  });
  return rows.map(({ name, version }) => ({
    table: name,
    version,
    kind: 'kind',
    key: 'record_id',
  }));
}
