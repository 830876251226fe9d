import {
  itemDeclaration,
  keyFieldDeclaration,
  type FieldDeclaration,
  type KindDeclaration,
} from '../declaration.js';
import { fieldAtPath } from '../field-paths.js';
import { filterableFields } from '../names.js';

/** A column of the SQL view that shows the records of a kind. */
export interface ViewColumn {
  readonly name: string;
  readonly type:
    | 'text'
    | 'integer'
    | 'bigint'
    | 'number'
    | 'boolean'
    | 'timestamp'
    | 'json'
    | 'textArray';
  readonly about?: string;
  /** True if the column can be null. */
  readonly optional?: boolean;
}

/** A view column that holds one field of the record's data. */
export interface RecordFieldViewColumn extends ViewColumn {
  /** The field's name, or its path if the field is nested. */
  readonly field: string;
}

/** The system columns of every PostgreSQL table. A table cannot declare a column of such a name. */
const SYSTEM_COLUMN = /^(ctid|xmin|xmax|cmin|cmax|tableoid)$/;

/**
 * The names of metad's own tables, indexes and sequences that are also valid names of kinds.
 * PostgreSQL has one namespace for these objects and for views.
 */
const INTERNAL_RELATIONS = [
  /^schema_(needs|owner|node)(_pkey)?$/,
  /^(audit|schema_migration)_(pkey|id_seq)$/,
  /^audit_by_(kind|place)$/,
  /^history_v\d+_\w+_idx$/,
];

/**
 * Converts a field path to its SQL column name: `tenantId` becomes `tenant_id`, and `issuer.name`
 * becomes `issuer_name`. The name of a system column gets a trailing underscore.
 */
export function columnNameForField(field: string): string {
  if (SYSTEM_COLUMN.test(field)) return `${field}_`;
  return field.replaceAll('.', '_').replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/**
 * Returns the name of a kind's SQL view: `gpu-pool` becomes `gpu_pool`. A name that metad uses
 * itself gets a trailing underscore, which no other kind name can produce.
 */
export function viewNameForKind({ kind }: Pick<KindDeclaration, 'kind'>): string {
  const name = kind.replaceAll('-', '_');
  return INTERNAL_RELATIONS.some((pattern) => pattern.test(name)) ? `${name}_` : name;
}

const TYPE_OF = {
  text: 'text',
  id: 'text',
  enum: 'text',
  boolean: 'boolean',
  time: 'timestamp',
  json: 'json',
  labels: 'json',
  map: 'json',
  object: 'json',
  number: 'number',
  // Integers are always `bigint`, so that changing a field's range does not change the table.
  integer: 'bigint',
} as const;

const typeOf = (field: FieldDeclaration): ViewColumn['type'] => {
  if (field.type !== 'list') return TYPE_OF[field.type];
  return ['text', 'id', 'enum', 'time'].includes(itemDeclaration(field).type)
    ? 'textArray'
    : 'json';
};

/** Returns the view columns for a kind's top-level fields in order, starting with the key. */
export const viewColumnsForFields = (kind: KindDeclaration): readonly RecordFieldViewColumn[] => [
  ...kind.key.map((field) => ({
    field,
    name: columnNameForField(field),
    type: typeOf(keyFieldDeclaration(kind, field)),
  })),
  ...Object.entries(kind.fields).map(([field, declared]) => ({
    field,
    name: columnNameForField(field),
    type: typeOf(declared),
    optional: 'optional' in declared,
    ...(declared.about !== undefined && { about: declared.about }),
  })),
  ...(kind.ttl === undefined ? [] : [{ ...TTL, ...(kind.ttl === 'optional' && OPTIONAL) }]),
];

/**
 * Returns the view columns for the nested fields that are part of an index. Each column repeats a
 * value from the `jsonb` column of an object, with the SQL type of the nested field.
 */
export const viewColumnsForPaths = (kind: KindDeclaration): readonly RecordFieldViewColumn[] =>
  filterableFields(kind).flatMap((field) => {
    const declared = field.includes('.') ? fieldAtPath(kind, field) : undefined;
    if (declared === undefined) return [];
    const about = declared.about ?? `The nested field ${field}`;
    return [{ field, name: columnNameForField(field), type: typeOf(declared), about, ...OPTIONAL }];
  });

const OPTIONAL = { optional: true } as const;
const TTL: RecordFieldViewColumn = {
  field: 'ttlMs',
  name: 'ttl_ms',
  type: 'bigint',
  about: 'Time to live in milliseconds, counted from the last renewal',
};

const NAMESPACE_COLUMN = {
  name: 'namespace',
  type: 'text',
  about: 'Unit of authorization and quota',
} as const;

/**
 * SQL view columns for a record's ownership: the owner, the fencing token, and the earliest time at
 * which the ownership can expire.
 */
export const OWNER_COLUMNS = [
  { name: 'owner', type: 'text', about: 'Owner of the record; null if it has none', ...OPTIONAL },
  {
    name: 'fence',
    type: 'bigint',
    about: 'Fencing token, which increases with every change of owner',
    ...OPTIONAL,
  },
  {
    name: 'owned_until',
    type: 'timestamp',
    about: 'Earliest time at which the ownership can expire',
    ...OPTIONAL,
  },
] as const;

/** View column for the earliest time at which a record with a TTL can expire. */
export const LEASE_EXPIRY_COLUMN = {
  name: 'expires_at',
  type: 'timestamp',
  about: 'Earliest time at which the record can expire',
  ...OPTIONAL,
} as const;

/** Metadata columns that the view of every kind has. */
export const RECORD_METADATA_COLUMNS = [
  {
    name: 'version',
    type: 'bigint',
    about: 'Version of the record; increases with every change and is never reused for the same id',
  },
  {
    name: 'created_at',
    type: 'timestamp',
    about: 'Timestamp of the log entry that created the record',
  },
  {
    name: 'updated_at',
    type: 'timestamp',
    about: 'Timestamp of the log entry that last changed the record',
  },
  { name: 'index', type: 'bigint', about: 'Index of the log entry that last changed the record' },
] as const;

/** Returns all columns of a kind's SQL view, in order. */
export const viewColumns = (kind: KindDeclaration): readonly ViewColumn[] => [
  NAMESPACE_COLUMN,
  ...viewColumnsForFields(kind),
  ...viewColumnsForPaths(kind),
  ...(kind.owner === true ? OWNER_COLUMNS : []),
  ...(kind.ttl === undefined ? [] : [LEASE_EXPIRY_COLUMN]),
  ...RECORD_METADATA_COLUMNS,
];
