import type { JsonRecordData, StoredRecord } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import type { KindDeclaration } from '../../declaration.js';
import { hasDefaults } from '../field-values.js';
import type { KindRegistry } from '../registry/kind-registry.js';
import { computedFieldsOf } from './computed-field.js';
import { withFirstDefaults } from './default-history.js';
import { fieldHistoryOf } from './field-history.js';
import { computePastFields, presentPastRecord } from './past-record.js';

/** The record before or after a change, as a `change` message presents it. */
export interface EventRecord {
  readonly record: StoredRecord;
  /** The computed fields that the record lacks. A client adds those that its types declare. */
  readonly computed: JsonRecordData | undefined;
}

/** A version can lack only the values that a default or an expression gives, or once gave. */
const optionsOf = memoizeByObject((kind: KindDeclaration) => ({
  addsValues:
    hasDefaults(withFirstDefaults(kind).fields) ||
    computedFieldsOf(kind).all.length + fieldHistoryOf(kind).targets.length > 0,
}));

export function presentEventRecord(stored: StoredRecord, kinds: KindRegistry): EventRecord {
  const kind = kinds.kind(stored.kind)?.declaration;
  if (kind === undefined || !optionsOf(kind).addsValues)
    return { record: stored, computed: undefined };
  const value = presentPastRecord(kind, stored.value);
  return {
    record: value === stored.value ? stored : { ...stored, value },
    computed: computePastFields(kind, stored.value),
  };
}
