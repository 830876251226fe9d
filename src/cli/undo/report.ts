import { hasSameContent } from '@metad/eventsourcing';
import type { ChangedRecord } from './changed-record.js';
import type { UndoConflict, UndoPlan } from './plan.js';

type Data = Readonly<Record<string, unknown>>;

/** One record in the report of an undo. */
export interface UndoReportRow extends Data {
  readonly kind: string;
  readonly namespace: string;
  readonly id: string;
  /**
   * Current values of the fields that differ (`then` has the earlier ones), or null if the record
   * does not exist.
   */
  readonly now: Data | null;
  readonly then: Data | null;
  /** Reason why the record is not reverted. */
  readonly conflict?: string;
  /** Note that the record keeps its current owner. */
  readonly owner?: string;
}

/**
 * Builds the report of an undo: the reverted records in order, followed by the conflicts and the
 * `refused` records.
 */
export function buildUndoReport(
  { rounds, conflicts, owners }: UndoPlan,
  refused: readonly UndoConflict[] = [],
): readonly UndoReportRow[] {
  const [stay, owned] = [new Set(refused.map(({ record }) => record)), new Set(owners)];
  // The set keeps this order and removes duplicates.
  const all = new Set([...rounds.flat(), ...owners]);
  const changing = [...all].filter((record) => !stay.has(record));
  return [
    ...changing.map((record) => ({
      ...recordToReportRow(record),
      ...(owned.has(record) && { owner: ownerOf(record) }),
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
  const names = Object.keys({ ...is, ...was }).filter(
    (name) => !hasSameContent(is[name], was[name]),
  );
  const only = (data: Data): Data =>
    Object.fromEntries(names.filter((name) => name in data).map((name) => [name, data[name]]));
  return { kind, namespace, id, now: only(is), then: only(was) };
}

const ownerOf = ({ before, now }: ChangedRecord): string =>
  `${now?.owner ?? 'nobody'} stays the owner, not ${before?.owner ?? 'nobody'}`;
