import type { RecordBody } from '@metad/contract';

/** A record that changed after a moment, as `ChangedSince` tells of it. */
export interface ChangedRecord {
  readonly kind: string;
  readonly namespace: string;
  readonly id: string;
  /** Before the first change that is meant; null when there was none. */
  readonly before: RecordBody | null;
  /** What was before is not known: the history began later, with a snapshot. */
  readonly isUnknown?: true;
  readonly now: RecordBody | null;
  readonly last: ToldChange;
  /** What somebody else made of it since. */
  readonly other?: ToldChange;
}

/** What `SetRecord` has to say so that a record is as before, unless it has changed again. */
export const settingBack = ({ kind, id, before, now }: ChangedRecord) => ({
  data: { kind, id, data: before?.data ?? null },
  expect: now === null ? { absent: true as const } : { version: now.version },
});

interface ToldChange {
  readonly type: string;
  readonly at: string;
  /** Left out for what nobody asked for. */
  readonly actor?: string;
}
