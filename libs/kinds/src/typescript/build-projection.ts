import { parseWithSchema } from '@metad/contract';
import { formatIsoTime, type StoredRecord, type JsonRecordData } from '@metad/eventsourcing';
import {
  rowKeyOf,
  type ColumnValue,
  type ProjectionDefinition,
  type Row,
  type ProjectionTableDefinition,
} from '@metad/projection';
import { columnNameForField, type FieldDeclaration, type KindDeclaration } from '../index.js';
import type { RecordColumn } from '../queries/record-columns.js';
import { fieldColumnsWithValueGetters } from '../queries/table.js';
import { buildStandardCommands } from '../rules/standard-commands/command-definitions.js';
import { createFieldDefaultsApplier } from '../rules/standard-commands/whole-record.js';
import type { CommandDefinition } from '../rules/kind.js';
import type { ValidatedProjection } from './validate-projections.js';

/** Maximum number of rows that a custom projection may return for one record. */
const rowsMax = 1_000;

const KIND: RecordColumn = { name: 'kind', type: 'text', cell: ({ kind }) => kind };
const OF_RECORD: readonly RecordColumn[] = [
  { name: 'namespace', type: 'text', cell: ({ namespace }) => namespace },
  { name: 'id', type: 'text', about: 'Id of the source record', cell: ({ key }) => key },
];
const RECORDS: RecordColumn = {
  name: 'records',
  type: 'sum',
  cell: () => 1,
  about: 'Number of records that contribute to the sums in this row',
};

/**
 * Builds a dummy record kind declaration from a projection's fields. The code that validates and
 * stores records can then be reused for the projection's rows.
 */
const declared = (fields: Readonly<Record<string, unknown>>): KindDeclaration =>
  ({ kind: 'row', key: [], fields, commands: { row: 'put' } }) as never;

const wholeNumbers = (sums: Readonly<Record<string, string>>): Record<string, FieldDeclaration> =>
  Object.fromEntries(
    Object.entries(sums).map(([name, about]) => [name, { type: 'integer', about }]),
  );

/** Builds a runnable projection from the validated definition of a custom projection. */
export function buildCustomProjection(written: ValidatedProjection): ProjectionDefinition {
  const { name, version, of, key, sums, columns = {} } = written;
  const values = sums ? wholeNumbers(sums) : columns;
  const ofKey = fieldColumnsWithValueGetters(declared(key));
  const rest = fieldColumnsWithValueGetters(declared(values));
  const all: readonly RecordColumn[] = sums
    ? [...ofKey, RECORDS, ...rest.map((column) => ({ ...column, type: 'sum' as const }))]
    : [...(of.length > 1 ? [KIND] : []), ...OF_RECORD, ...ofKey, ...rest];
  const table: ProjectionTableDefinition = {
    name,
    about: written.about,
    revision: version,
    columns: all,
    keyColumns: all.length - rest.length - (sums ? 1 : 0),
    writes: sums ? 'sum' : 'upsert',
    filters: written.indexes.filter((index) => typeof index === 'string').map(columnNameForField),
    indexes: written.indexes.flatMap((index) =>
      typeof index === 'string' ? [] : [index.map(columnNameForField)],
    ),
  };
  const [form] = buildStandardCommands(declared({ ...key, ...values }));
  const rowsOf = rowsBy(written, table, form as CommandDefinition);
  const kinds = new Set(of.map(({ kind }) => kind));
  const [only] = kinds;
  return {
    name,
    tables: [table],
    events: null,
    applied: { since: null, generation: 0 },
    handler: {
      ...(kinds.size === 1 && only !== undefined && { kind: only }),
      handle({ kind, before, after }, rows) {
        if (kinds.has(kind))
          rows.replace(table, before ? rowsOf(before) : [], after ? rowsOf(after) : []);
      },
      rowsOf: (record) => (kinds.has(record.kind) ? [{ table, rows: rowsOf(record) }] : []),
    },
  };
}

/**
 * Creates an error that halts a projection. The message starts with the error code, so that
 * operators can search logs for it.
 */
const projectionError = (code: string, reason: string): Error => new Error(`${code}: ${reason}`);

type RowsOf = (record: StoredRecord) => readonly Row[];

/**
 * Wraps the custom projection's `from` callback, which maps a record to rows, in a function that
 * also validates those rows.
 */
function rowsBy(
  { of, from }: ValidatedProjection,
  table: ProjectionTableDefinition,
  { plain, schema }: CommandDefinition,
): RowsOf {
  const completed = new Map(of.map((kind) => [kind.kind, createFieldDefaultsApplier(kind)]));
  const columns = table.columns as readonly RecordColumn[];
  const call = ({ kind, namespace, key: id, ownership, createdAt, value }: StoredRecord) => {
    const data = completed.get(kind)?.(value);
    const about = { owner: ownership?.owner, createdAt: formatIsoTime(createdAt) };
    try {
      return from({ kind, namespace, id, ...about, data } as never) as unknown;
    } catch (error) {
      throw projectionError('FUNCTION_FAILED', String(error));
    }
  };
  return (record) => {
    const { kind, namespace, key } = record;
    const given = call(record);
    if (!Array.isArray(given))
      throw projectionError(
        'ROWS_UNFIT',
        "the projection's from function must return a list of rows",
      );
    if (given.length > rowsMax) {
      throw projectionError(
        'ROWS_TOO_MANY',
        `${given.length} rows were returned for one record; the limit is ${rowsMax}`,
      );
    }
    const rows = given.map((value: JsonRecordData): Row => {
      if (plain?.(value) !== true) assertValidRow(schema, value);
      const row = { kind, namespace, key, value } as StoredRecord;
      return columns.map((column) => column.cell(row));
    });
    return rows.length < 2 ? rows : mergeDuplicateKeys(table, rows);
  };
}

function assertValidRow(schema: CommandDefinition['schema'], value: unknown): void {
  try {
    parseWithSchema(schema, value);
  } catch (error) {
    throw projectionError('ROWS_UNFIT', (error as Error).message);
  }
}

/**
 * Merges the rows with equal keys that a projection produced for one record, by adding their sums.
 * The record is then counted only once per key. Throws on a duplicate key if the projection does
 * not aggregate.
 */
function mergeDuplicateKeys(
  table: ProjectionTableDefinition,
  rows: readonly Row[],
): readonly Row[] {
  const { keyColumns, writes } = table;
  const byKey = new Map<string, Row>();
  for (const row of rows) {
    const key = rowKeyOf(table, row);
    const other = byKey.get(key);
    if (other !== undefined && writes !== 'sum') {
      throw projectionError(
        'ROWS_UNFIT',
        `two rows have the key ${key.split('\u0000').join(', ')}`,
      );
    }
    const add = (cell: ColumnValue, at: number): ColumnValue =>
      at <= keyColumns ? cell : String(BigInt(cell ?? 0) + BigInt(other?.[at] ?? 0));
    byKey.set(key, other === undefined ? row : row.map(add));
  }
  return [...byKey.values()];
}
