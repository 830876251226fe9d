import {
  awaitedWorkOf,
  defersDeletion,
  lifecycleFieldsOf,
  owedFinalizersOf,
  queryNames,
  type KindDeclaration,
} from '@metad/kinds';
import { UsageError } from '@metad/terminal/errors.js';
import {
  fieldColumn,
  markColumnToTruncateFirst,
  type OutputTableColumn,
  type OutputTableRow,
} from '../output/table.js';
import { stripPluralSuffix } from '../session/kind-declaration-resolver.js';

/**
 * Maps list names such as `shard` in `metactl list shards` to their queries. These queries return
 * derived items, such as the shards of a shard map, instead of whole records.
 */
const LISTS: Readonly<Record<string, string>> = {
  service: 'ListServices',
  shard: 'ListShards',
  'shard-map': 'ListShards',
  route: 'ListRoutes',
  'routing-table': 'ListRoutes',
};

interface Listing {
  readonly query: string;
  /** Table columns for the list, or null to show all fields of the items. */
  readonly columns: readonly OutputTableColumn[] | null;
}

/**
 * Returns the query and table columns for `metactl list <word>`. `word` is either a record kind or
 * the name of a derived list, such as `shards`.
 */
export function resolveListQuery(kind: KindDeclaration, word = kind.kind): Listing {
  const query = LISTS[stripPluralSuffix(word)];
  if (query !== undefined) return { query, columns: null };
  return { query: queryNames(kind).list, columns: columnsOfRecords(kind) };
}

/**
 * Flattens a record's metadata and data fields into one table row. The names cannot collide,
 * because data fields may not use the names of metadata fields.
 */
export function flattenRecord(record: OutputTableRow): OutputTableRow {
  const { data, ...rest } = record;
  return { ...rest, ...(data as OutputTableRow | undefined) };
}

/** Derives table columns from a kind declaration, with the long fields last. */
function columnsOfRecords(kind: KindDeclaration): OutputTableColumn[] {
  const { fields, owner } = kind;
  const isLong = (name: string): boolean =>
    ['labels', 'json', 'map', 'object'].includes(fields[name]?.type ?? '');
  const column = (name: string): OutputTableColumn => ({
    title: name,
    of: (row) => (row['data'] as OutputTableRow | undefined)?.[name] ?? row[name],
  });
  const names = Object.keys(fields).filter(
    (name) => !(fields[name]?.managed && name in lifecycleFieldsOf(kind)),
  );
  return [
    fieldColumn('namespace'),
    { title: 'id', of: (row) => row['id'] },
    ...names.filter((name) => !isLong(name)).map(column),
    ...(owner === true ? [fieldColumn('owner')] : []),
    ...(kind.reconciled || defersDeletion(kind) ? [awaitsColumn(kind)] : []),
    fieldColumn('version'),
    ...names.filter(isLong).map(column).map(markColumnToTruncateFirst),
  ];
}

/** Summarizes the generations and finalizers of a record, such as `cleanup: cloud,dns`. */
const awaitsColumn = (kind: KindDeclaration): OutputTableColumn => ({
  title: 'awaits',
  of: (row) => {
    const data = flattenRecord(row);
    const work = awaitedWorkOf(kind, data);
    return work === 'cleanup' ? `cleanup: ${owedFinalizersOf(kind, data).join(',')}` : work;
  },
});

/**
 * Splits a record id into its key fields: `acme/db-1` becomes `{tenantId: 'acme', resourceId:
 * 'db-1'}`.
 */
export function parseRecordId({ kind, key }: KindDeclaration, id: string): Record<string, string> {
  const parts = id.split('/');
  if (parts.length === key.length) {
    return Object.fromEntries(key.map((name, at) => [name, parts[at] ?? '']));
  }
  const form = key.map((name) => `<${name}>`).join('/');
  throw new UsageError(`the id of a ${kind} must have the form ${form}, not "${id}"`);
}
