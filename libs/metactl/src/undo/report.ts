import { isJsonEqual } from '@metad/eventsourcing';
import type { ChangedRecord } from './changed-record.js';
import type { UndoPlan } from './plan.js';
import type { UndoConflict } from './select-reverts.js';

type Data = Readonly<Record<string, unknown>>;

/** One row in the output of `metactl undo`, which describes one record. */
export interface UndoReportRow extends Data {
  readonly kind: string;
  readonly namespace: string;
  readonly id: string;
  /**
   * Current values of the fields that the undo would revert, or null if the record does not exist
   * now.
   */
  readonly now: Data | null;
  readonly then: Data | null;
  /** The reason why `metactl undo` does not revert the record. */
  readonly conflict?: string;
  /**
   * A note in the output of `metactl undo` that the record keeps its current owner. Present only if
   * the owner has changed since the `--since` time.
   */
  readonly owner?: string;
  /** Present if the record's deletion only begins, or if it returns without a dropped field. */
  readonly note?: string;
}

/**
 * Builds the output rows of `metactl undo`. The records to revert come first, in execution order.
 * The records that cannot be reverted follow. They include `refused`, the records whose revert the
 * cluster rejected.
 */
export function buildUndoReport(
  { reverts, conflicts, owners }: UndoPlan,
  refused: readonly UndoConflict[] = [],
): readonly UndoReportRow[] {
  const [stay, owned] = [new Set(refused.map(({ record }) => record)), new Set(owners)];
  // A record can be in both `reverts` and `owners`. The set removes duplicates and preserves the
  // order.
  const all = new Set([...reverts, ...owners]);
  const changing = [...all].filter((record) => !stay.has(record));
  return [
    ...changing.map((record) => ({
      ...recordToReportRow(record),
      ...(owned.has(record) && { owner: ownerOf(record) }),
      ...(record.finalizers && { note: `deleted after cleanup: ${record.finalizers.join(', ')}` }),
      ...(record.droppedFields && {
        note: `dropped and not restored: ${record.droppedFields.join(', ')}`,
      }),
    })),
    ...[...conflicts, ...refused].map(conflictToReportRow),
  ];
}

export const conflictToReportRow = ({ record, reason }: UndoConflict): UndoReportRow => ({
  ...recordToReportRow(record),
  conflict: reason,
});

function recordToReportRow({ kind, namespace, id, before, now }: ChangedRecord): UndoReportRow {
  const [was, is] = [before?.data ?? null, now?.data ?? null];
  if (was === null || is === null) return { kind, namespace, id, now: is, then: was };
  const names = Object.keys({ ...is, ...was }).filter((name) => !isJsonEqual(is[name], was[name]));
  const only = (data: Data): Data =>
    Object.fromEntries(names.filter((name) => name in data).map((name) => [name, data[name]]));
  return { kind, namespace, id, now: only(is), then: only(was) };
}

const ownerOf = ({ before, now }: ChangedRecord): string =>
  `${now?.owner ?? 'nobody'} stays the owner, not ${before?.owner ?? 'nobody'}`;
