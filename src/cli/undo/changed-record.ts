import type { RecordBody } from '@metad/contract';

/** A record that has changed since a given time, as returned by the `ChangedSince` query. */
export interface ChangedRecord {
  readonly kind: string;
  readonly namespace: string;
  readonly id: string;
  /** The record before the first change to undo, or null if it did not exist. */
  readonly before: RecordBody | null;
  /** True if the earlier state is unknown, because the history begins with a later snapshot. */
  readonly isUnknown?: true;
  readonly now: RecordBody | null;
  readonly last: ChangeSummary;
  /** A later change to the record by a different actor. */
  readonly other?: ChangeSummary;
}

/**
 * Builds the `SetRecord` request that reverts a record, with a precondition that it has not changed
 * again.
 */
export const buildRevertRequest = ({ kind, id, before, now }: ChangedRecord) => ({
  data: { kind, id, data: before?.data ?? null },
  expect: now === null ? { absent: true as const } : { version: now.version },
});

interface ChangeSummary {
  readonly type: string;
  readonly at: string;
  /** Actor of the change. Absent if the cluster made the change itself. */
  readonly actor?: string;
}
