// A put with `knownFields` replaces only the fields that its writer knows, so that an older
// application does not erase what a newer one has stored.
import { collectFieldErrors, MAX_FIELD_ERRORS, type FieldError } from '@metad/contract';
import { knownFieldsSchema } from '@metad/contract/requests';
import type { JsonRecordData } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import type { KindDeclaration } from '../declaration.js';
import type { RegisteredCommand } from './registry/kind-registry.js';
import { withoutUndeclaredNestedFields } from './removed-fields.js';

/** Adds to a put the stored fields that its writer does not know. Computed fields have their own rules. */
export function withUnknownFieldsKept(
  kind: KindDeclaration,
  stored: JsonRecordData,
  data: JsonRecordData,
  knownFields: readonly string[],
): JsonRecordData {
  const kept = Object.entries(stored).filter(([name]) => {
    const field = kind.fields[name];
    return (
      field && field.from === undefined && field.managed !== true && !knownFields.includes(name)
    );
  });
  return kept.length === 0
    ? data
    : { ...withoutUndeclaredNestedFields(Object.fromEntries(kept), kind), ...data };
}

/**
 * Returns the errors of a command that has `knownFields`, given the errors of its data. `prefix` is
 * the path of a step, with its dot.
 */
export function knownFieldsErrors(
  { kind, definition }: RegisteredCommand,
  { data, knownFields }: { readonly data?: unknown; readonly knownFields?: unknown },
  dataErrors: readonly FieldError[],
  prefix: string,
): FieldError[] {
  const field = `${prefix}knownFields`;
  const { commands, fields } = kind.declaration;
  if (commands[definition.name] !== 'put') return [{ field, reason: 'is possible only in a put' }];
  const malformed = collectFieldErrors(knownFieldsSchema, knownFields, field);
  if (malformed.length > 0 || !isObject(data)) return [...dataErrors, ...malformed];
  const unknown = Object.keys(fields).filter(
    (name) => fields[name]?.managed !== true && !(knownFields as string[]).includes(name),
  );
  const given = unknown.find((name) => name in data);
  if (given !== undefined) return [{ field, reason: `must list ${given}, which the put gives` }];
  // An unknown field may be required. A kind that validates its records notices if none is stored.
  if (kind.misfitOf === undefined || dataErrors.length >= MAX_FIELD_ERRORS) return [...dataErrors];
  return dataErrors.filter(
    (error) => !unknown.some((name) => error.field === `${prefix}data.${name}`),
  );
}
