import { sameContent } from '@metad/eventsourcing';
import type { ChangedRecord } from './changed-record.js';
import type { Conflict, UndoPlan } from './plan.js';

type Data = Readonly<Record<string, unknown>>;

/** What people are told of one record. */
export interface ToldRecord extends Data {
  readonly kind: string;
  readonly namespace: string;
  readonly id: string;
  /** The fields that differ, as they are and as they were; null where there is no record. */
  readonly now: Data | null;
  readonly then: Data | null;
  /** Why it stays as it is. */
  readonly conflict?: string;
  /** What stays of it in any case. */
  readonly owner?: string;
}

/** All that a plan says: what changes back, in order, then what does not; `refused` did not. */
export function told(
  { rounds, conflicts, owners }: UndoPlan,
  refused: readonly Conflict[] = [],
): readonly ToldRecord[] {
  const [stay, owned] = [new Set(refused.map(({ record }) => record)), new Set(owners)];
  const all = new Set([...rounds.flat(), ...owners]); // In this order, each once.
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
