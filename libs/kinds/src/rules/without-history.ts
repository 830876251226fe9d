/**
 * Marks the changes and records of kinds that are declared with `history: false`. The marks come
 * from the partition's own declarations at a log index, so every replay of that index sets the same
 * marks and a rebuilt history table equals the original.
 */
import type { RecordChange, StoredRecord } from '@metad/eventsourcing';
import type { KindRegistry } from './registry/kind-registry.js';

export function markChangesWithoutHistory(
  changes: readonly RecordChange[],
  { kindsWithoutHistory }: KindRegistry,
): readonly RecordChange[] {
  if (kindsWithoutHistory.size === 0) return changes;
  return changes.map((change) =>
    kindsWithoutHistory.has(change.kind) ? { ...change, hasNoHistory: true } : change,
  );
}

export function* markRecordsWithoutHistory(
  records: Iterable<StoredRecord>,
  { kindsWithoutHistory }: Pick<KindRegistry, 'kindsWithoutHistory'>,
): Iterable<StoredRecord> {
  for (const record of records) {
    yield kindsWithoutHistory.has(record.kind) ? { ...record, hasNoHistory: true } : record;
  }
}
