import { collectFieldErrors, invalidArgumentError, type FieldError } from '@metad/contract';
import type { ConditionalUnique, FieldDeclaration, WhereValue } from '../../declaration.js';
import { fieldAtPath } from '../../field-paths.js';
import { isSecretField } from '../../secret-fields.js';
import { conditionalUniqueSchema, type ValidatedKindProperties } from './declaration-schema.js';
import type { DeclaredFields } from './parse-fields.js';

export type ParsedUnique = string[] | ConditionalUnique;

/** Keeps the order of the constraints, which error paths refer to. Throws INVALID_ARGUMENT. */
export function parseUnique(submitted: ValidatedKindProperties['unique']): ParsedUnique[] {
  const faults = submitted.flatMap((one, at) =>
    Array.isArray(one) ? [] : collectFieldErrors(conditionalUniqueSchema, one, `unique.${at}`),
  );
  if (faults.length > 0) throw invalidArgumentError(faults);
  return submitted.map((one) =>
    Array.isArray(one)
      ? one
      : { fields: one.fields, where: one.where, ...(one.alone && { alone: true }) },
  );
}

/** Checks that each `where` can match. `fields` must include the key fields. */
export const whereErrors = (
  unique: readonly ParsedUnique[],
  fields: DeclaredFields,
): FieldError[] =>
  unique.flatMap((one, at) =>
    Object.entries(Array.isArray(one) ? {} : one.where).flatMap(([path, wanted]) => {
      const reason = whyNotComparable(fields, path, [wanted].flat());
      return reason === null ? [] : [{ field: `unique.${at}.where.${path}`, reason }];
    }),
  );

function whyNotComparable(
  fields: DeclaredFields,
  path: string,
  values: readonly WhereValue[],
): string | null {
  const field = fieldAtPath({ fields }, path);
  if (field === undefined) return `there is no field ${path}`;
  const names = path.split('.');
  const enclosing = names.map((_, at) => fieldAtPath({ fields }, names.slice(0, at + 1).join('.')));
  if (isSecretField(field)) return `${path} is secret, so it cannot be compared`;
  // A change of only managed fields checks no constraint.
  if (enclosing.some((one) => one?.managed))
    return `${path} is a managed field, which cannot be compared`;
  const mayBeAbsent = enclosing.some((one) => one?.optional && one.default === undefined);
  if (values.includes(null) && !mayBeAbsent)
    return `null stands for an absent field, but every record has ${path}`;
  const reasons = values.map((value) => (value === null ? null : whyNoValueOf(field, value)));
  return reasons.find((reason) => reason !== null) ?? null;
}

function whyNoValueOf(field: FieldDeclaration, value: string | number | boolean): string | null {
  const unless = (holds: boolean, wanted: string): string | null =>
    holds ? null : `must be ${wanted}, not ${JSON.stringify(value)}`;
  switch (field.type) {
    case 'enum':
      return unless(field.values.includes(value as string), field.values.join(' or '));
    case 'id':
    case 'text':
      return unless(typeof value === 'string', 'a text');
    case 'integer':
      return unless(Number.isInteger(value), 'a whole number');
    case 'number':
      return unless(typeof value === 'number', 'a number');
    case 'boolean':
      return unless(typeof value === 'boolean', 'true or false');
    case 'time':
    case 'json':
    case 'labels':
    case 'list':
    case 'map':
    case 'object':
      return `a field of type ${field.type} can be compared only with null`;
  }
}
