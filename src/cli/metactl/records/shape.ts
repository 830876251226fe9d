import { queryNames, type KindDeclaration } from '@metad/kinds';
import { UsageError } from '../../errors.js';
import { field, yielding, type Column, type Row } from '../output/table.js';
import { singular } from '../session/kinds.js';

/** Lists whose items are no records. */
const LISTS: Readonly<Record<string, string>> = {
  service: 'ListServices',
  shard: 'ListShards',
  'shard-map': 'ListShards',
  route: 'ListRoutes',
  'routing-table': 'ListRoutes',
};

interface Listing {
  readonly query: string;
  /** Null: items are shown as they are. */
  readonly columns: readonly Column[] | null;
}

/** The query that lists what is meant by `word`, which names `kind` or what its records hold. */
export function listOf(kind: KindDeclaration, word = kind.kind): Listing {
  const query = LISTS[singular(word)];
  if (query !== undefined) return { query, columns: null };
  return { query: queryNames(kind).list, columns: columnsOfRecords(kind) };
}

/** A record as one row: no field of a kind is called like one that every record has. */
export const flat = ({ data, ...rest }: Row): Row => ({ ...rest, ...(data as Row | undefined) });

/** What follows from the declaration of a kind; what is long stands last. */
function columnsOfRecords({ fields, owner }: KindDeclaration): Column[] {
  const isLong = (name: string): boolean => ['labels', 'json'].includes(fields[name]?.type ?? '');
  const column = (name: string): Column => ({ title: name, of: (row) => flat(row)[name] });
  const names = Object.keys(fields);
  return [
    field('namespace'),
    field('id'),
    ...names.filter((name) => !isLong(name)).map(column),
    ...(owner === true ? [field('owner')] : []),
    field('version'),
    ...names.filter(isLong).map(column).map(yielding),
  ];
}

/** `acme/db-1` → `{tenantId: 'acme', resourceId: 'db-1'}`. */
export function keyIn({ kind, key }: KindDeclaration, id: string): Record<string, string> {
  const parts = id.split('/');
  if (parts.length === key.length) {
    return Object.fromEntries(key.map((name, at) => [name, parts[at] ?? '']));
  }
  const form = key.map((name) => `<${name}>`).join('/');
  throw new UsageError(`the id of a ${kind} is ${form}, not "${id}"`);
}
