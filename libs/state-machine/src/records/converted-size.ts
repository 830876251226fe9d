import { rejection, type Rejection, type StoredRecord } from '@metad/eventsourcing';
import {
  ComputationRejected,
  convertRecord,
  type KindDefinition,
  type WorkBudget,
} from '@metad/kinds/rules';
import { unmanagedBytesOf } from '../managed-fields/managed-field-rules.js';

/** Rejects a record that has no room for the fields that its kind's pending change computes. */
export function checkConvertedSize(
  kind: KindDefinition,
  record: StoredRecord,
  max: number,
  budget?: WorkBudget,
): Rejection | null {
  const value = convertRecord((kind.next ?? kind).declaration, record.value, budget);
  if (value instanceof ComputationRejected) return value.rejection;
  if (value === record.value || unmanagedBytesOf(kind, { ...record, value }) <= max) return null;
  const message = `${record.kind} ${record.key} would exceed ${max} bytes with its computed fields (recordBytesMax)`;
  return rejection('TOO_LARGE', 'record-bytes', message, { limit: 'recordBytesMax', max });
}
