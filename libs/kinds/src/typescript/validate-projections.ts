import { collectFieldErrors, invalidArgumentError, type FieldError } from '@metad/contract';
import { z } from 'zod';
import { columnNameForField, type KindDeclaration } from '../index.js';
import { hasReservedPgPrefix, isReservedKindName } from '../rules/declaration-parser/parse-kind.js';
import {
  descriptionSchema,
  fieldNameSchema,
  kindIndexListSchema,
  topLevelFieldsSchema,
} from '../rules/declaration-parser/declaration-schema.js';
import { DECLARATION_LIMITS } from '../rules/declaration-parser/declaration-limits.js';
import type { DeclaredFields } from '../rules/declaration-parser/parse-fields.js';
import { parseTransientFields } from './transient-fields.js';
import type { UntypedCustomProjection } from './define-projection.js';

const { fieldsMax } = DECLARATION_LIMITS;
const few = (all: object): boolean => Object.keys(all).length <= fieldsMax;

const form = z.strictObject({
  name: z
    .string()
    .max(40, 'must not exceed 40 characters')
    .regex(
      /^[a-z][a-z0-9]*(_[a-z0-9]+)*$/,
      'must consist of lower-case letters, digits and underscores, such as node_load',
    ),
  about: descriptionSchema.min(1, 'must describe the rows of the projection'),
  version: z.int('must be a whole number').min(1, 'must be 1 or more'),
  of: z
    .array(z.union([z.string(), z.looseObject({ kind: z.string() })], 'must be a kind or its name'))
    .min(1, 'must name a kind'),
  key: topLevelFieldsSchema.default({}),
  sums: z
    .record(fieldNameSchema, descriptionSchema)
    .refine(few, `must have at most ${fieldsMax} fields`)
    .optional(),
  columns: topLevelFieldsSchema.optional(),
  indexes: kindIndexListSchema.default([]),
  from: z.custom((from) => typeof from === 'function', 'must be a function'),
});

/** The definition of a custom projection after validation. */
export type ValidatedProjection = Omit<z.output<typeof form>, 'of' | 'from' | 'key' | 'columns'> & {
  readonly key: DeclaredFields;
  readonly columns?: DeclaredFields;
  readonly of: readonly KindDeclaration[];
  readonly from: UntypedCustomProjection['from'];
};

/** Field types allowed in a projection's key. Only scalar values can be compared as a whole. */
const KEY_TYPES: readonly string[] = ['id', 'text', 'integer', 'boolean', 'time', 'enum'];
/** The highest `maxLength` of a string in a projection's key, which must fit an index entry. */
const keyTextLengthMax = 256;
const RESERVED = {
  sums: ['records', 'partition'],
  columns: ['kind', 'namespace', 'id', 'partition'],
} as const;

/**
 * Validates custom projections against `kinds`, the record kinds compiled into the server. Throws
 * one INVALID_ARGUMENT error that lists the problems of all projections.
 */
export function validateProjections(
  projections: readonly UntypedCustomProjection[],
  kinds: readonly KindDeclaration[],
): readonly ValidatedProjection[] {
  const tables = new Set(kinds.map(({ kind }) => kind.replaceAll('-', '_')));
  const faults: FieldError[] = [];
  const read: ValidatedProjection[] = [];
  for (const [at, projection] of projections.entries()) {
    const path = `projections.${String((projection as Partial<UntypedCustomProjection>).name ?? at)}`;
    const misformed = collectFieldErrors(form, projection, path);
    faults.push(...misformed);
    if (misformed.length > 0) continue;
    const { of, key, columns, ...rest } = form.parse(projection);
    const written = {
      ...rest,
      key: parseTransientFields(key, `${path}.key`),
      ...(columns && { columns: parseTransientFields(columns, `${path}.columns`) }),
    };
    const seen = of.map((one) => (typeof one === 'string' ? one : one.kind));
    const add = (field: string, reason: string): void =>
      void faults.push({ field: `${path}.${field}`, reason });
    for (const name of seen) {
      const isKnown = kinds.some(({ kind }) => kind === name);
      if (!isKnown)
        add(
          'of',
          `names ${name}, which is not a built-in or TypeScript kind of this server; for an applied kind, use a read model of @metad/client`,
        );
    }
    const { name } = written;
    const kind = name.replaceAll('_', '-');
    if (isReservedKindName(kind) || hasReservedPgPrefix(kind)) add('name', 'is a reserved name');
    if (tables.has(name)) add('name', 'is the name of another table');
    tables.add(name);
    validateColumns(written, add);
    const known = kinds.filter(({ kind }) => seen.includes(kind));
    read.push({ ...written, of: known, from: projection.from });
  }
  if (faults.length > 0) throw invalidArgumentError(faults);
  return read;
}

function validateColumns(
  { key, sums, columns, indexes: searched }: Omit<ValidatedProjection, 'of' | 'from'>,
  add: (field: string, reason: string) => void,
): void {
  const place = sums === undefined ? 'columns' : 'sums';
  const rest = sums ?? columns ?? {};
  if ((sums === undefined) === (columns === undefined)) {
    add('sums', 'must be set if and only if "columns" is not set');
  }
  if (sums !== undefined && Object.keys(key).length === 0) add('key', 'must name a column');
  for (const [column, field] of Object.entries(key)) {
    const isKey = KEY_TYPES.includes(field.type) && field.optional !== true;
    if (!isKey)
      add(
        `key.${column}`,
        `must not be optional, and must have one of the types ${KEY_TYPES.join(', ')}`,
      );
    if (field.type === 'text' && (field.maxLength ?? 0) > keyTextLengthMax) {
      add(`key.${column}.maxLength`, `must not exceed ${keyTextLengthMax} in a key`);
    }
    if (Object.hasOwn(rest, column)) add(`${place}.${column}`, 'is already a key column');
  }
  const owners = new Map<string, string>();
  for (const column of new Set([...Object.keys(key), ...Object.keys(rest)])) {
    const path = `${Object.hasOwn(key, column) ? 'key' : place}.${column}`;
    if ((RESERVED[place] as readonly string[]).includes(column)) {
      add(path, 'is a reserved column name');
    }
    const name = columnNameForField(column);
    const owner = owners.get(name);
    if (owner !== undefined) add(path, `needs the SQL column ${name}, which ${owner} already uses`);
    owners.set(name, column);
  }
  const known = [...Object.keys(key), ...Object.keys(columns ?? {})];
  for (const [at, index] of searched.entries()) {
    const unknown = [index].flat().find((column) => !known.includes(column));
    if (unknown !== undefined)
      add(
        `indexes.${at}`,
        `refers to column ${unknown}, which is not declared in "key" or "columns"`,
      );
  }
}
