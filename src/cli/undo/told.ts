import { sameContent } from '@metad/eventsourcing';
import type { ChangedRecord } from './changed-record.js';
import type { Conflict, UndoPlan } from './plan.js';

type Data = Readonly<Record<string, unknown>>;

/** One record in the report of an undo. */
export interface ToldRecord extends Data {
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
export function told(
  { rounds, conflicts, owners }: UndoPlan,
  refused: readonly Conflict[] = [],
): readonly ToldRecord[] {
  const [stay, owned] = [new Set(refused.map(({ record }) => record)), new Set(owners)];
  // The set keeps this order and removes duplicates.
  const all = new Set([...rounds.flat(), ...owners]);
  const changing = [...all].filter((record) => !stay.has(record));
  return [
    ...changing.map((record) => ({
      ...recordTold(record),
      ...(owned.has(record) && { owner: ownerOf(record) }),
    })),
    ...[...conflicts, ...refused].map(conflictTold),
  ];
}

export const conflictTold = ({ record, reason }: Conflict): ToldRecord => ({
  ...recordTold(record),
  conflict: reason,
});

function recordTold({ kind, namespace, id, before, now }: ChangedRecord): ToldRecord {
  const [was, is] = [before?.data ?? null, now?.data ?? null];
  if (was === null || is === null) return { kind, namespace, id, now: is, then: was };
  const names = Object.keys({ ...is, ...was }).filter((name) => !sameContent(is[name], was[name]));
  const only = (data: Data): Data =>
    Object.fromEntries(names.filter((name) => name in data).map((name) => [name, data[name]]));
  return { kind, namespace, id, now: only(is), then: only(was) };
}

const ownerOf = ({ before, now }: ChangedRecord): string =>
  `${now?.owner ?? 'nobody'} stays the owner, not ${before?.owner ?? 'nobody'}`;
