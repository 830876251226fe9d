// The value of a dropped field cannot be converted if the kind's field history has forgotten that
// field. The record's history may still have the value, because a rename rewrites every record.
import { isJsonEqual } from '@metad/eventsourcing';
import { desiredStateOf, type KindDeclaration } from '@metad/kinds';
import { convertPastRecord } from '@metad/kinds/rules';
import { convertedData, droppedFieldsIn } from '../metactl/declarative/computed-data.js';
import type { RecordData } from '../metactl/declarative/record-document.js';
import { isPermissionDeniedError } from '../metactl/session/kind-declaration-resolver.js';
import type { ChangedRecord } from './changed-record.js';
import type { LaterChangeReader, PastChange } from './later-changes.js';

/** Maximum number of histories that are read concurrently. */
const atOnceMax = 8;

/** Adds to the earlier state of each record the unknown fields that its history reveals. */
export async function recoverRenamedFields(
  records: readonly ChangedRecord[],
  kinds: ReadonlyMap<string, KindDeclaration>,
  readLaterChanges: LaterChangeReader,
): Promise<ChangedRecord[]> {
  const recover = async (record: ChangedRecord): Promise<ChangedRecord> => {
    const [kind, { before }] = [kinds.get(record.kind), record];
    if (!kind || !before || convertPastRecord(kind, before.data).unknown.length === 0)
      return record;
    const desired = desiredStateOf(kind, before.data);
    const others = Object.entries(before.data).filter(([name]) => !(name in desired));
    try {
      const state = await followState(kind, desired, before.createdAt, readLaterChanges(record));
      return {
        ...record,
        before: { ...before, data: { ...state, ...Object.fromEntries(others) } },
      };
    } catch (error) {
      if (isPermissionDeniedError(error)) return record;
      throw error;
    }
  };
  const recovered: ChangedRecord[] = [];
  for (let at = 0; at < records.length; at += atOnceMax)
    recovered.push(...(await Promise.all(records.slice(at, at + atOnceMax).map(recover))));
  return recovered;
}

/** Recognizes the empty patch with which a change of a kind converts a record. */
const isRewrite = ({ actor, reason = '' }: PastChange): boolean =>
  actor === undefined && /^(a default of )?the kind \S+ was changed$/.test(reason);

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
    const assumed = convertedData(kind, state);
    for (const name of awaited) {
      if (name in data && isJsonEqual(data[name], assumed[name]))
        state = { ...state, [name]: data[name] };
    }
    awaited = awaited.filter((name) => !(name in data));
    if (awaited.length === 0) break;
  }
  return state;
}
