import type { AppliedEntry, RecordChange, StoredRecord } from '@metad/eventsourcing';
import type { KindRegistry } from '@metad/kinds/rules';
import { withOriginOf } from '../state/origins.js';

/** A record without its address, version and index. `value` is omitted if it is the event's data. */
type TranscribedRecord = Pick<StoredRecord, 'ownership' | 'lease' | 'createdAt' | 'updatedAt'> &
  Partial<Pick<StoredRecord, 'value'>>;

export interface TranscribedChange extends Omit<RecordChange, 'before' | 'after'> {
  readonly after: TranscribedRecord | null;
}

export type ChangeCause = Pick<
  AppliedEntry,
  'commandId' | 'command' | 'actor' | 'provedBy' | 'reason'
>;

/** The payload of a `transcribed` entry. The steps of a transcript follow each other in this order. */
export type TranscribedEntryPayload =
  /** Changes that one former entry made. The entry's header has their original time. */
  | {
      readonly step: 'changes';
      readonly cause: ChangeCause;
      readonly changes: readonly TranscribedChange[];
    }
  /** The final state of what changes without an event: claims, and records that have a lease. */
  | { readonly step: 'records'; readonly records: readonly StoredRecord[] }
  /** Adds further records to the derived indexes, so that no single entry takes long to apply. */
  | { readonly step: 'index'; readonly records: number }
  | ({ readonly step: 'end' } & TranscriptEnd);

/** The highest counters among the former partitions. */
export interface TranscriptEnd {
  readonly version: number;
  readonly age: number;
  /** No former partition has executed a command after this time. */
  readonly restoredUntil: number;
}

/** A compiled-in kind can change `history` in both directions, so each replay marks its changes anew. */
export function transcribeChange(change: RecordChange, builtIn: KindRegistry): TranscribedChange {
  const { type, kind, namespace, key, version, data, hasNoHistory } = change;
  const after = change.after && {
    ownership: change.after.ownership,
    lease: change.after.lease,
    createdAt: change.after.createdAt,
    updatedAt: change.after.updatedAt,
    ...(change.after.value !== data && { value: change.after.value }),
  };
  const transcribed = withOriginOf(change, { type, kind, namespace, key, version, data, after });
  return hasNoHistory && !builtIn.kindsWithoutHistory.has(kind)
    ? { ...transcribed, hasNoHistory }
    : transcribed;
}
