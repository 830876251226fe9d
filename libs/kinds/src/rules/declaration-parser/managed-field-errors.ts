// Checks the options that give a kind managed fields: `reconciled`, `finalizers`, `cascade`,
// `lastError` and `remainderOf`. Every path names a part of the submitted declaration.
import type { FieldError } from '@metad/contract';
import { fieldAtPath } from '../../field-paths.js';
import { DELETION_FIELDS, ERROR_FIELDS, GENERATION_FIELDS } from '../../managed-fields.js';
import { filterNameOf } from '../../names.js';
import { columnNameForField } from '../../presentation/columns.js';
import { remainderFields } from '../capacity-fields.js';
import type { ValidatedKindProperties } from './declaration-schema.js';
import type { DeclaredFields } from './parse-fields.js';

type Properties = Omit<ValidatedKindProperties, 'fields'>;

/** Checks one declaration by itself. `fields` are the submitted fields that are not in the key. */
export function* managedFieldErrors(
  kind: Properties,
  fields: DeclaredFields,
): Generator<FieldError> {
  if (kind.reconciled) yield* collisions(kind, fields, 'reconciled', GENERATION_FIELDS);
  if (kind.finalizers) yield* collisions(kind, fields, 'finalizers', DELETION_FIELDS);
  else if (kind.cascade) yield* collisions(kind, fields, 'cascade', DELETION_FIELDS);
  if (kind.lastError) yield* collisions(kind, fields, 'lastError', ERROR_FIELDS);
  yield* finalizerErrors(kind);
  yield* cascadeErrors(kind);
  yield* lastErrorErrors(kind);
  yield* remainderErrors(kind, fields);
}

/** Yields the fields that have the name, the SQL column or the filter of a field in `added`. */
function* collisions(
  { key }: Properties,
  fields: DeclaredFields,
  option: string,
  added: DeclaredFields,
): Generator<FieldError> {
  for (const name of [...key, ...Object.keys(fields)]) {
    const managed = Object.keys(added).find(
      (one) =>
        columnNameForField(one) === columnNameForField(name) ||
        filterNameOf({ fields: added }, one) === filterNameOf({ fields }, name),
    );
    if (managed === undefined) continue;
    yield {
      field: key.includes(name) ? `key.${key.indexOf(name)}` : `fields.${name}`,
      reason: `collides with the managed field ${managed}, which the option ${option} adds`,
    };
  }
}

function* finalizerErrors({ finalizers, reconciled, ttl }: Properties): Generator<FieldError> {
  if (finalizers === undefined) return;
  if (!reconciled) yield { field: 'finalizers', reason: 'needs reconciled: true' };
  if (ttl !== undefined) {
    yield {
      field: 'ttl',
      reason: 'is not allowed with finalizers, because an expiry would skip them',
    };
  }
  for (const [at, name] of finalizers.entries()) {
    if (finalizers.indexOf(name) < at)
      yield { field: `finalizers.${at}`, reason: `names ${name} twice` };
  }
}

function* cascadeErrors({ cascade, finalizers = [], ttl }: Properties): Generator<FieldError> {
  if (!cascade) return;
  if (ttl !== undefined) {
    yield { field: 'ttl', reason: 'is not allowed with cascade, because a parent cannot expire' };
  }
  const max = DELETION_FIELDS.finalizers.max - 1;
  if (finalizers.length > max) {
    yield {
      field: 'finalizers',
      reason: `must have at most ${max} entries, because cascade adds one`,
    };
  }
}

function* lastErrorErrors({ lastError, reconciled, ttl }: Properties): Generator<FieldError> {
  if (!lastError) return;
  if (!reconciled) yield { field: 'lastError', reason: 'needs reconciled: true' };
  if (ttl !== undefined) {
    yield {
      field: 'ttl',
      reason: 'is not allowed with lastError, because every stored error would restart it',
    };
  }
}

function* remainderErrors(
  { ttl, reconciled }: Properties,
  fields: DeclaredFields,
): Generator<FieldError> {
  const remainders = remainderFields({ fields });
  if (remainders.length > 0 && ttl !== undefined) {
    yield { field: 'ttl', reason: 'is not allowed in a kind that has a remainder' };
  }
  for (const { remainder: name, capacity: target } of remainders) {
    const field = `fields.${name}.remainderOf`;
    const capacity = fieldAtPath({ fields }, target);
    if (capacity?.type !== 'integer' || capacity.managed) {
      yield {
        field,
        reason: 'must name a top-level integer field that is neither managed nor in the key',
      };
    } else if (reconciled && name === 'status') {
      yield { field, reason: 'is not allowed for status, which reconcilers write' };
    }
  }
}
