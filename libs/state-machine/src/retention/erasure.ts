import type { ErasureScope } from '@metad/eventsourcing';
import type { LogIndex } from '@metad/foundation';
import type { RecordStore } from '../records/record-store.js';
import type { Horizon } from './partition-retention.js';

/** Payload of an `erase` entry. */
export interface EraseEntryPayload {
  readonly scope: ErasureScope;
  /** True if the horizon moves to the `erase` entry, provided that the entry is accepted. */
  readonly now: boolean;
}

/** The result of a `retain` or `erase` entry. */
export interface RetentionEntryResult {
  /** The index of the entry. */
  readonly index: LogIndex;
  readonly horizonBefore: Horizon;
  readonly horizon: Horizon;
  /** Number of existing records because of which an erasure was rejected, or else 0. */
  readonly existingRecords: number;
}

/** Counts the records in the scope of an erasure. An erasure is accepted only if there are none. */
export function countRecordsInScope(
  records: RecordStore,
  { namespace, kind, key }: ErasureScope,
): number {
  if (kind === undefined || key === undefined) return records.shareOf(namespace).records;
  return records.getUnparsed(kind, namespace, key) === null ? 0 : 1;
}
