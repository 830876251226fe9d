import { keyFieldOf, type FieldDeclaration, type KindDeclaration } from '../declaration.js';

/** A column of the SQL view that shows the records of a kind. */
export interface ViewColumn {
  readonly name: string;
  readonly type:
    'text' | 'integer' | 'bigint' | 'number' | 'boolean' | 'timestamp' | 'json' | 'textArray';
  readonly about?: string;
  /** Null where there is nothing to show. */
  readonly optional?: boolean;
}

/** One that shows a field of the record's data. */
export interface FieldColumn extends ViewColumn {
  readonly field: string;
}

/** `tenantId` → `tenant_id`. */
export const columnName = (field: string): string =>
  field.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

/** The view of a kind: `gpu-pool` → `gpu_pool`. */
export const viewName = ({ kind }: Pick<KindDeclaration, 'kind'>): string =>
  kind.replaceAll('-', '_');

const TYPE_OF = {
  text: 'text',
  id: 'text',
  enum: 'text',
  boolean: 'boolean',
  time: 'timestamp',
  json: 'json',
  labels: 'json',
  number: 'number',
  // Whatever the range: tables need not change with it.
  integer: 'bigint',
} as const;

const typeOf = (field: FieldDeclaration): ViewColumn['type'] => {
  if (field.type === 'list') return field.of === 'integer' ? 'json' : 'textArray';
  return TYPE_OF[field.type];
};

/** The fields of a record in the order of the columns: the key first. */
export const fieldColumns = (kind: KindDeclaration): readonly FieldColumn[] => [
  ...kind.key.map((field) => ({
    field,
    name: columnName(field),
    type: typeOf(keyFieldOf(kind, field)),
  })),
  ...Object.entries(kind.fields).map(([field, declared]) => ({
    field,
    name: columnName(field),
    type: typeOf(declared),
    optional: 'optional' in declared,
    ...(declared.about !== undefined && { about: declared.about }),
  })),
  ...(kind.ttl === undefined ? [] : [{ ...TTL, ...(kind.ttl === 'optional' && OPTIONAL) }]),
];

const OPTIONAL = { optional: true } as const;
const TTL: FieldColumn = {
  field: 'ttlMs',
  name: 'ttl_ms',
  type: 'bigint',
  about: 'Time to live in ms, from the last renewal',
};

const NAMESPACE_COLUMN = {
  name: 'namespace',
  type: 'text',
  about: 'Unit of authorization and quota',
} as const;

/** Who owns a record, and until when at least. */
export const OWNER_COLUMNS = [
  { name: 'owner', type: 'text', about: 'Null when nobody owns it', ...OPTIONAL },
  { name: 'fence', type: 'bigint', about: 'Grows with every change of owner', ...OPTIONAL },
  {
    name: 'owned_until',
    type: 'timestamp',
    about: 'The ownership does not end before',
    ...OPTIONAL,
  },
] as const;

/** When a record itself ends, at the earliest. */
export const LEASE_COLUMN = {
  name: 'expires_at',
  type: 'timestamp',
  about: 'The record does not end before',
  ...OPTIONAL,
} as const;

/** What every record has. */
export const COMMON_COLUMNS = [
  { name: 'version', type: 'bigint', about: 'Changes with the record; never repeats for an id' },
  { name: 'created_at', type: 'timestamp', about: 'Log time of the creation' },
  { name: 'updated_at', type: 'timestamp', about: 'Log time of the last change' },
  { name: 'index', type: 'bigint', about: 'Log index of the last change' },
] as const;

/** All columns of a kind's view. */
export const viewColumns = (kind: KindDeclaration): readonly ViewColumn[] => [
  NAMESPACE_COLUMN,
  ...fieldColumns(kind),
  ...(kind.owner === true ? OWNER_COLUMNS : []),
  ...(kind.ttl === undefined ? [] : [LEASE_COLUMN]),
  ...COMMON_COLUMNS,
];
