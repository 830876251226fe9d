import type { AppliedEntry } from '@metad/eventsourcing';

/** What an entry did, as the consumers of applied entries receive it. */
export type EntryEffect = Omit<AppliedEntry, 'partition' | 'index' | 'term' | 'time'>;

export const NOTHING_DONE: EntryEffect = {
  commandId: null,
  command: null,
  actor: null,
  provedBy: null,
  reason: null,
  changes: [],
  prolonged: [],
  rejected: null,
};
