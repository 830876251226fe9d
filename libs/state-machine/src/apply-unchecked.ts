import { recordHash, type DomainEvent, type StoredRecord } from '@metad/eventsourcing';
import { recordAfterEvent, type RecordAddress } from './next-record.js';
import type { RecordStore } from './records/record-store.js';
import type { EntryExecution } from './state/entry-execution.js';

/**
 * Applies an event that metad emits by itself, such as an expiry or a change of remainders. Such an
 * event must never be rejected, so no constraint or size is checked.
 */
export function applyUnchecked(
  store: RecordStore,
  address: RecordAddress,
  before: StoredRecord | null,
  event: DomainEvent,
  execution: EntryExecution,
): void {
  const version = execution.version + 1;
  const after = recordAfterEvent(address, before, event, version, execution);
  const hash = after === null ? undefined : recordHash(after);
  store.replace(before, after, hash);
  const {
    kind: { kind },
    namespace,
    key,
  } = address;
  const { type, data } = event;
  execution.add({ type, kind, namespace, key, version, data, before, after }, hash?.bytes ?? 0);
}
