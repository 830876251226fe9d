// The value of a dropped field cannot be converted if the kind's field history has forgotten that
// field. The record's history may still have the value, because a rename rewrites every record.
import { isJsonEqual } from '@metad/eventsourcing';
import { desiredStateOf, type KindDeclaration } from '@metad/kinds';
import { convertPastRecord, withFirstDefaults } from '@metad/kinds/rules';
import { convertedData, droppedFieldsIn } from '../declarative/computed-data.js';
import type { RecordData } from '../declarative/record-document.js';
import type { ChangedRecord } from './changed-record.js';
import { isRewrite, type LaterChangeReader } from './later-changes.js';

/** Adds to the earlier state of a record the unknown fields that its history reveals. */
export async function recoverRenamedFields(
  record: ChangedRecord,
  kind: KindDeclaration,
  readLaterChanges: LaterChangeReader,
): Promise<ChangedRecord> {
  const { before } = record;
  if (!before || convertPastRecord(kind, before.data).unknown.length === 0) return record;
  const desired = desiredStateOf(kind, before.data);
  const others = Object.entries(before.data).filter(([name]) => !(name in desired));
  const state = await followState(kind, desired, before.createdAt, readLaterChanges(record));
  return { ...record, before: { ...before, data: { ...state, ...Object.fromEntries(others) } } };
}

/**
 * Until somebody changes the record, each rewrite holds the same state in a newer form. From then
 * on, the history can only confirm a default: a field that first appears with its default, while the
 * dropped fields are unchanged, had that value before too.
 */
async function followState(
  kind: KindDeclaration,
  first: RecordData,
  createdAt: string,
  changes: ReturnType<LaterChangeReader>,
): Promise<RecordData> {
  let state = first;
  /** The unknown fields that have not appeared yet. Null until somebody has changed the record. */
  let awaited: readonly string[] | null = null;
  for await (const change of changes) {
    if (change.record?.createdAt !== createdAt) break;
    const data = desiredStateOf(kind, change.record.data);
    if (awaited === null && (isRewrite(change) || isJsonEqual(data, state))) {
      state = data;
      continue;
    }
    const differs = (name: string): boolean => !isJsonEqual(data[name], state[name]);
    const dropped = droppedFieldsIn(kind, state);
    const isContraction = isRewrite(change) && dropped.every((name) => !(name in data));
    if (!isContraction && dropped.some(differs)) break;
    awaited ??= convertPastRecord(kind, state).unknown;
    const assumed = convertedData(withFirstDefaults(kind), state);
    for (const name of awaited) {
      if (name in data && isJsonEqual(data[name], assumed[name]))
        state = { ...state, [name]: data[name] };
    }
    awaited = awaited.filter((name) => !(name in data));
    if (awaited.length === 0) break;
  }
  return state;
}
