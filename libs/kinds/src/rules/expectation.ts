import {
  fieldAtPath,
  fieldPaths,
  isComparison,
  keyFieldDeclaration,
  type FieldDeclaration,
  type KindDeclaration,
} from '../index.js';
import type { JsonRecordData } from '@metad/eventsourcing';
import { z } from 'zod';
import { comparableSchema } from './comparison-schema.js';
import { nonEmptyTextSchema, ttlMsSchema } from './fields.js';
import { fieldSchema, validationRulesForField } from './field-rules.js';
import { normalizeFieldValue } from './field-values.js';
import {
  createFastIntegerValidator,
  createFastObjectValidator,
  fastTextValidator,
  orNull,
  type FastValidator,
} from './plain-data.js';

const wholeFrom1 = 'must be a positive integer';
const version = z.int(wholeFrom1).min(1, wholeFrom1);
const isTrue = z.literal(true, 'can only be true').optional();
const orNone = (schema: z.ZodType): z.ZodType => schema.nullable().optional();

/** Returns true if a kind's precondition `ttlMs` refers to the ownership and not to the record. */
const expectsOwnershipTtl = ({ owner, ttl }: KindDeclaration): boolean =>
  owner === true && ttl === undefined;

/** The types that a precondition can compare. A bound may lie outside a field's own range. */
const BOUNDS: Partial<Record<FieldDeclaration['type'], FieldDeclaration>> = {
  integer: { type: 'integer' },
  number: { type: 'number' },
  time: { type: 'time' },
};

function expectedSchema(field: FieldDeclaration): z.ZodType {
  const value = fieldSchema(field, 'expected');
  const bound = BOUNDS[field.type];
  return bound === undefined ? value : comparableSchema(value, fieldSchema(bound, 'expected'));
}

/**
 * Returns true if a precondition is a comparison such as `{gte: 5}`. For a field that is neither a
 * number nor a time, such an object is the expected value.
 */
export function expectsComparison(kind: KindDeclaration, path: string, wanted: unknown): boolean {
  if (typeof wanted !== 'object') return false;
  const { type } = fieldAtPath(kind, path) ?? keyFieldDeclaration(kind, path);
  return type in BOUNDS && isComparison(wanted);
}

/**
 * Builds the schema of a command's preconditions (`expect`). A precondition that can never hold is
 * rejected as invalid input. Otherwise it would be reported as a conflict, and the client would
 * retry in vain. `undeclared` has the schemas of fields that only the kind's code knows.
 */
export function buildPreconditionSchema(
  kind: KindDeclaration,
  undeclared: Readonly<Record<string, z.ZodType>> = {},
): z.ZodType {
  const { key, owner, ttl } = kind;
  const keyFields = key.map((name) => [name, keyFieldDeclaration(kind, name)] as const);
  const declared = [...keyFields, ...fieldPaths(kind)].map(([name, field]) => {
    return [name, orNone(expectedSchema(field))] as const;
  });
  const shape = {
    version: version.optional(),
    absent: isTrue,
    exists: isTrue,
    ...(owner === true && { owner: orNone(nonEmptyTextSchema), fence: orNone(version) }),
    ...((ttl === true || expectsOwnershipTtl(kind)) && { ttlMs: orNone(ttlMsSchema) }),
    ...Object.fromEntries(declared),
    ...Object.fromEntries(Object.entries(undeclared).map(([name, one]) => [name, one.optional()])),
  };
  return z.strictObject(shape, 'must be an object').superRefine((expect, context) => {
    const names = Object.keys(expect);
    if (names.length === 0) context.addIssue('must name at least one field');
    if (names.length < 2 || !('absent' in expect)) return;
    context.addIssue({
      code: 'custom',
      path: ['absent'],
      message: 'cannot be combined with other conditions',
    });
  });
}

const SCALAR_TYPES = ['id', 'text', 'enum', 'boolean', 'integer', 'number'];
const plainVersion = createFastIntegerValidator(1, Number.MAX_SAFE_INTEGER);
const plainBounds = createFastObjectValidator(
  {},
  Object.fromEntries(['gt', 'gte', 'lt', 'lte'].map((name) => [name, Number.isSafeInteger])),
);
const hasOneKey = (value: unknown): boolean => Object.keys(value as object).length === 1;

function plainExpected(field: FieldDeclaration): FastValidator {
  if (!SCALAR_TYPES.includes(field.type)) return () => false;
  const { plain } = validationRulesForField(field);
  if (!(field.type in BOUNDS)) return plain;
  return (value) => (plainBounds(value) ? hasOneKey(value) : plain(value));
}

/** Builds the fast check that precedes the schema of `buildPreconditionSchema`. */
export function buildPlainPreconditions(kind: KindDeclaration): FastValidator {
  const isTrueValue: FastValidator = (value) => value === true;
  const keyFields = kind.key.map((name) => [name, keyFieldDeclaration(kind, name)] as const);
  const fields = [...keyFields, ...fieldPaths(kind)];
  const plain = createFastObjectValidator(
    {},
    {
      version: plainVersion,
      absent: isTrueValue,
      exists: isTrueValue,
      ...(kind.owner === true && { owner: orNull(fastTextValidator), fence: orNull(plainVersion) }),
      ...Object.fromEntries(fields.map(([name, field]) => [name, orNull(plainExpected(field))])),
    },
  );
  return (expect) => {
    if (!plain(expect)) return false;
    const { length } = Object.keys(expect as object);
    return length === 1 || (length > 1 && !('absent' in (expect as object)));
  };
}

/** Converts the values in preconditions to the form in which a record stores them. */
export function normalizePreconditions(
  kind: KindDeclaration,
  expect: JsonRecordData,
): JsonRecordData {
  const normalized = { ...expect };
  for (const path in expect) {
    const field = fieldAtPath(kind, path);
    if (field !== undefined) normalized[path] = normalizeFieldValue(field, expect[path]);
  }
  return normalized;
}
