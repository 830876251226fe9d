import type { KindDefinition, OffendingRecord } from '@metad/kinds/rules';
import type { RecordStore } from './record-store.js';

/**
 * Checks the records of a kind against its pending declaration or removal. Yields a violation for
 * each record that blocks the change, and null for every other record. The caller may pause between
 * records, because records written meanwhile must already satisfy the pending declaration.
 */
export function* findConstraintViolations(
  store: RecordStore,
  { kind, next }: KindDefinition,
): Generator<OffendingRecord | null, void, void> {
  for (const record of store.records(kind)) {
    const { namespace, key: id } = record;
    if (store.get(kind, namespace, id)?.version !== record.version) yield null;
    else if (next === null) yield { namespace, id, reason: 'is there' };
    else {
      const refusal = store.checkConstraints(record, false);
      yield refusal && { namespace, id, reason: refusal.message };
    }
  }
}
