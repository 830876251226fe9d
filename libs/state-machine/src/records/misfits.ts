import type { KindDefinition, OffendingRecord } from '@metad/kinds/rules';
import type { RecordStore } from './record-store.js';

/**
 * Goes through the records of a kind that is changing: each that stands in the way of what the kind
 * is to become, and null for each that does not. Whoever asks may rest between two: whatever
 * changes meanwhile has to fit already.
 */
export function* misfitsOf(
  store: RecordStore,
  { kind, next }: KindDefinition,
): Generator<OffendingRecord | null, void, void> {
  for (const record of store.records(kind)) {
    const { namespace, key: id } = record;
    if (store.get(kind, namespace, id)?.version !== record.version) yield null;
    else if (next === null) yield { namespace, id, reason: 'is there' };
    else {
      const refusal = store.refusalOf(record, false);
      yield refusal && { namespace, id, reason: refusal.message };
    }
  }
}
