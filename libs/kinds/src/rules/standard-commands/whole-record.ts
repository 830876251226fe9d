import type { StoredRecord, JsonRecordData } from '@metad/eventsourcing';
import { BUILT_IN_DECLARATIONS, type KindDeclaration } from '../../index.js';
import type { KindRegistry } from '../registry/kind-registry.js';
import { hasDefaults, withDefaults } from '../field-values.js';

/**
 * Returns a function that fills in defaults, at every depth, in the data of a record that was
 * written before its kind declared them.
 */
export const createFieldDefaultsApplier =
  ({ fields }: Pick<KindDeclaration, 'fields'>) =>
  (value: JsonRecordData): JsonRecordData =>
    withDefaults(fields, value);

/**
 * Returns the record with the default of each field that it lacks. A record lacks a default that
 * was added to its kind after the record was written. Returns the same object if none is missing.
 */
export function withFieldDefaults(record: StoredRecord, kinds: KindRegistry): StoredRecord {
  const kind = kinds.kind(record.kind);
  const value = kind === null ? record.value : withDefaults(kind.declaration.fields, record.value);
  return value === record.value ? record : { ...record, value };
}

/**
 * Returns false if `withFieldDefaults` leaves every record of the kind unchanged, because the kind
 * has no field with a default or is built in and therefore never gained a field.
 */
export function mayLackFieldDefaults(name: string, kinds: KindRegistry): boolean {
  const kind = kinds.kind(name);
  return (
    kind !== null &&
    !BUILT_IN_DECLARATIONS.some((builtIn) => builtIn.kind === name) &&
    hasDefaults(kind.declaration.fields)
  );
}
