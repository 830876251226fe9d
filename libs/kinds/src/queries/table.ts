import { parseRfc3339Time, type JsonRecordData, type StoredRecord } from '@metad/eventsourcing';
import { canonicalJson } from '@metad/foundation';
import type { ColumnValue, ColumnType, Row, ProjectionTableDefinition } from '@metad/projection';
import {
  columnNameForField,
  fieldAtPath,
  fieldDefaultValue,
  valueAtPath,
  viewColumnsForFields,
  viewColumnsForPaths,
  indexedFields,
  isLongTextField,
  viewColumns,
  viewNameForKind,
  type RecordFieldViewColumn,
  type KindDeclaration,
} from '../index.js';
import { createFieldDefaultsApplier } from '../rules/standard-commands/whole-record.js';
import { textBytesMax } from '../rules/fields.js';
import { fieldColumnSql, hasNestedDefaults } from './field-sql.js';
import { multiColumnIndexesForKind } from './table-indexes.js';
import { toRecordMetadataColumn, type RecordColumn } from './record-columns.js';

/** A column that holds a field of the record's data. */
interface FieldCells extends RecordColumn {
  readonly field: string;
}

/** Returns true for a string that fits a `text` field. A UTF-16 code unit has at most three bytes. */
const isText = (part: unknown): part is string =>
  typeof part === 'string' &&
  (part.length * 3 <= textBytesMax || Buffer.byteLength(part) <= textBytesMax);

const isString = (part: unknown): part is string => typeof part === 'string';

const asInteger = (part: unknown): ColumnValue =>
  Number.isSafeInteger(part) ? (part as number) : null;
const asNumber = (part: unknown): ColumnValue => (typeof part === 'number' ? part : null);

/**
 * Returns the functions that convert a record field to an SQL column value, by column type. `fits`
 * tests whether a string can be stored. A value of the wrong type or size becomes null, because the
 * log may contain records that predate the kind's current declaration.
 */
const cellConverters = (
  fits: (part: unknown) => part is string,
): { readonly [T in ColumnType]: (part: unknown) => ColumnValue } => ({
  text: (part) => (fits(part) ? part : null),
  integer: asNumber,
  bigint: asInteger,
  number: asNumber,
  boolean: (part) => (typeof part === 'boolean' ? part : null),
  timestamp: (part) => (typeof part === 'string' ? parseRfc3339Time(part) : null),
  json: canonicalJson,
  textArray: (part) => (Array.isArray(part) && part.every(fits) ? canonicalJson(part) : null),
  sum: asNumber,
});
const CELL_OF = cellConverters(isText);
const LONG_CELL_OF = cellConverters(isString);

/** Adds to a column definition the function that reads the column's value from a record's field. */
function withFieldCell(kind: KindDeclaration, column: RecordFieldViewColumn): FieldCells {
  const { field, type } = column;
  const isLong = isLongTextField(fieldAtPath(kind, field));
  const toCell = (isLong ? LONG_CELL_OF : CELL_OF)[type];
  const read = createFieldReader(kind, field);
  const cell = ({ value }: Pick<StoredRecord, 'value'>): ColumnValue => {
    const part = read(value) ?? null;
    return part === null ? null : toCell(part);
  };
  const missing = cell({ value: {} });
  return {
    ...column,
    ...(isLong && { isLong }),
    ...(missing !== null && { missing }),
    ...fieldColumnSql(kind, field, type),
    cell,
  };
}

/** Returns a function that reads the value at a field path, with the defaults filled in. */
function createFieldReader(
  kind: KindDeclaration,
  path: string,
): (value: JsonRecordData) => unknown {
  const [name = ''] = path.split('.');
  const field = fieldAtPath(kind, name);
  if (field === undefined) return (value) => value[name];
  if (path === name && !hasNestedDefaults(field)) {
    const fallback = fieldDefaultValue(field);
    return (value) => (Object.hasOwn(value, name) ? value[name] : null) ?? fallback;
  }
  const withDefaults = createFieldDefaultsApplier({ fields: { [name]: field } });
  return (value) => valueAtPath(withDefaults(value), path);
}

/**
 * Returns the columns for a kind's fields in order, each with a function that computes its value.
 */
export const fieldColumnsWithValueGetters = (kind: KindDeclaration): readonly FieldCells[] =>
  [...viewColumnsForFields(kind), ...viewColumnsForPaths(kind)].map((column) =>
    withFieldCell(kind, column),
  );

function recordColumns(kind: KindDeclaration): readonly RecordColumn[] {
  const cells = new Map(fieldColumnsWithValueGetters(kind).map((column) => [column.name, column]));
  return viewColumns(kind).map(
    (column) => cells.get(column.name) ?? toRecordMetadataColumn(column),
  );
}

/** Returns the definition of a kind's SQL table, which has one row per record. */
export const tableDefinitionForKind = (kind: KindDeclaration): ProjectionTableDefinition => ({
  name: viewNameForKind(kind),
  about: kind.about,
  keyColumns: kind.key.length + 1,
  filters: indexedFields(kind).map(columnNameForField),
  ...(kind.indexes && { indexes: multiColumnIndexesForKind(kind) }),
  writes: 'upsert',
  columns: recordColumns(kind),
  recordsOf: { kind: kind.kind, ...(kind.history === false && { hasNoHistory: true }) },
});

/**
 * Returns the SQL table definition for a kind that is declared at run time. Every non-key column is
 * nullable, because the kind's fields can change. The table must still accept events that were
 * written under an earlier declaration and are projected later.
 */
export function appliedKindTableDefinition(kind: KindDeclaration): ProjectionTableDefinition {
  const shape = tableDefinitionForKind(kind);
  const columns = shape.columns.map((column, at) =>
    at < shape.keyColumns ? column : { ...column, optional: true },
  );
  return { ...shape, columns };
}

/** Returns a function that converts a record of the kind to its table row. */
export function recordToRowMapper(kind: KindDeclaration): (record: StoredRecord) => Row {
  const columns = recordColumns(kind);
  return (record) => columns.map((column) => column.cell(record));
}
