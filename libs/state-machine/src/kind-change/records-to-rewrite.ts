import type { StoredRecord } from '@metad/eventsourcing';
import {
  convertRecord,
  createFieldDefaultsApplier,
  hasManagedFields,
  type KindDefinition,
} from '@metad/kinds/rules';
import { hasOutdatedManagedFields } from '../managed-fields/managed-field-rules.js';
import type { RecordStore } from '../records/record-store.js';

export interface RecordName {
  readonly namespace: string;
  readonly id: string;
}

/**
 * Finds the records that the last step of a change rewrites, and yields null for every other record.
 * No write produces such a record, so the caller may pause the scan and needs no second one.
 *
 * Older records show a new field's default without storing it, so they must store that default
 * before it is replaced. A change also rewrites the managed fields that it outdates.
 */
export function* findRecordsToRewrite(
  store: RecordStore,
  kind: KindDefinition,
): Generator<RecordName | null> {
  const { declaration } = kind;
  const withDefaults = createFieldDefaultsApplier(declaration);
  const isManaged = hasManagedFields(declaration);
  const needsRewrite = (record: StoredRecord): boolean =>
    convertRecord(declaration, record.value) !== record.value ||
    withDefaults(record.value) !== record.value ||
    (isManaged && hasOutdatedManagedFields(store, kind, record)) ||
    store.checkConstraints(record, false) !== null;
  for (const record of store.currentRecords(kind.kind))
    yield needsRewrite(record) ? { namespace: record.namespace, id: record.key } : null;
}
