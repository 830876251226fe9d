import type { JsonRecordData, StoredRecord } from '@metad/eventsourcing';
import type { KindRegistry } from '../registry/kind-registry.js';
import { computePastFields, presentPastRecord } from './past-record.js';

/** The record before or after a change, as a `change` message presents it. */
export interface EventRecord {
  readonly record: StoredRecord;
  /** The computed fields that the record lacks. A client adds those that its types declare. */
  readonly computed: JsonRecordData | undefined;
}

export function presentEventRecord(stored: StoredRecord, kinds: KindRegistry): EventRecord {
  const kind = kinds.kind(stored.kind)?.declaration;
  if (kind === undefined) return { record: stored, computed: undefined };
  const value = presentPastRecord(kind, stored.value);
  return {
    record: value === stored.value ? stored : { ...stored, value },
    computed: computePastFields(kind, stored.value),
  };
}
