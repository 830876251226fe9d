import type { StoredRecord } from '@metad/eventsourcing';
import type { ColumnValue, Column } from '@metad/projection';
import type { RECORD_METADATA_COLUMNS, OWNER_COLUMNS, ViewColumn } from '../index.js';
import type { QueryResultItem, SqlRow } from './query-definition.js';

/** A table column with a function that computes its value from a record. */
export interface RecordColumn extends Column {
  cell(record: StoredRecord): ColumnValue;
}

type CellName =
  | (typeof OWNER_COLUMNS | typeof RECORD_METADATA_COLUMNS)[number]['name']
  | 'expires_at';

/** Functions that compute the metadata columns, which do not come from the record's data. */
const CELLS: Readonly<Record<CellName | 'namespace', RecordColumn['cell']>> = {
  namespace: ({ namespace }) => namespace,
  owner: ({ ownership }) => ownership?.owner ?? null,
  fence: ({ ownership }) => ownership?.fence ?? null,
  owned_until: ({ ownership }) => ownership?.lease?.shownEnd ?? null,
  expires_at: ({ lease }) => lease?.shownEnd ?? null,
  version: ({ version }) => version,
  created_at: ({ createdAt }) => createdAt,
  updated_at: ({ updatedAt }) => updatedAt,
  index: ({ index }) => index,
};

/**
 * Takes the definition of a metadata column, such as `version` or `owner`, and adds the function
 * that reads the column's value from a record.
 */
export const toRecordMetadataColumn = (column: ViewColumn): RecordColumn => ({
  ...column,
  ...(column.name === 'updated_at' && { past: 'c.changed_at' }),
  cell: CELLS[column.name as CellName],
});

/**
 * Attaches to each column the SQL expression that history queries use to compute the column's value
 * for a past version of a record. `past` maps column names to expressions.
 */
export const attachHistorySqlToColumns = (
  columns: readonly ViewColumn[],
  past: Readonly<Record<string, string>>,
): readonly Column[] =>
  columns.map((column) => {
    const cell = past[column.name];
    return cell === undefined ? column : { ...column, past: cell };
  });

type Taken = readonly [name: string, column: string, as?: (value: unknown) => unknown];

/** Copies the listed columns from a row to a result item, skipping those that are null. */
export function copyNonNullColumns(
  item: Record<string, unknown>,
  row: SqlRow,
  cells: readonly Taken[],
): QueryResultItem {
  for (const [name, column, as] of cells) {
    const value = row[column] ?? null;
    if (value !== null) item[name] = as === undefined ? value : as(value);
  }
  return item;
}

const OWNER_AND_EXPIRY: readonly Taken[] = [
  ['owner', 'owner'],
  ['fence', 'fence', Number],
  ['ownedUntil', 'owned_until', databaseTimeToIsoString],
  ['expiresAt', 'expires_at', databaseTimeToIsoString],
];

/** Converts an SQL row to a record in API form. Owner and expiry are included only if present. */
export function rowToRecordItem(
  kind: unknown,
  id: unknown,
  row: SqlRow,
  data: unknown,
): QueryResultItem {
  const { namespace, version, created_at: created, updated_at: updated } = row;
  const createdAt = databaseTimeToIsoString(created);
  const updatedAt = databaseTimeToIsoString(updated);
  const item = { kind, namespace, id, version: Number(version), createdAt, updatedAt, data };
  return copyNonNullColumns(item, row, OWNER_AND_EXPIRY);
}

/** Converts a `Date`, or a PostgreSQL UTC time like `2026-12-23 01:48:02.12+00`, to ISO 8601. */
export function databaseTimeToIsoString(value: unknown): string {
  if (typeof value !== 'string' || value.length > 26 || !value.endsWith('+00')) {
    return new Date(value as Date).toISOString();
  }
  const time = value.slice(11, -3);
  return `${value.slice(0, 10)}T${time.length === 8 ? `${time}.` : time}`.padEnd(23, '0') + 'Z';
}
