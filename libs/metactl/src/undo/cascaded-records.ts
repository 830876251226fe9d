// The cluster deletes the descendants in a cascade, so the history does not list those deletions
// under the actor who caused them.
import { keyFieldsOf } from '@metad/kinds';
import { fetchQueryPages } from '../records/query-request.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { parentIdOf } from '../planner/demands.js';
import {
  formatChangedRecord,
  recordsMax,
  wasDeleted,
  type ChangedRecord,
} from './changed-record.js';
import type { LaterChangeReader } from './later-changes.js';

type RecordName = Pick<ChangedRecord, 'kind' | 'namespace' | 'id'>;

/** Maps the name of each record that began a cascade to the moment just before its first cascade. */
type Cascades = ReadonlyMap<string, string>;

interface ActorSelection {
  readonly actor: string;
  /** The records that the actor has changed. */
  readonly selected: readonly ChangedRecord[];
  readonly readLaterChanges: LaterChangeReader;
}

/**
 * Adds to an actor's records those that the actor's cascades have deleted, as they were before the
 * cascades began. Stops as soon as there are more than `recordsMax`.
 */
export async function addCascadedRecords(
  session: MetactlSession,
  selection: ActorSelection,
): Promise<ChangedRecord[]> {
  const { selected, readLaterChanges } = selection;
  const records = new Map(selected.map((record) => [formatChangedRecord(record), record]));
  const cascades = await findCascades(session, selected, readLaterChanges);
  for await (const cascaded of findCascadedRecords(session, cascades)) {
    const name = formatChangedRecord(cascaded);
    const own = records.get(name);
    if (own === undefined) {
      // The actor has not touched the record, so somebody else has created it again if it exists.
      records.set(name, cascaded.now === null ? cascaded : { ...cascaded, other: cascaded.last });
    } else if (await isFirstChangedAfter(own, cascaded, selection)) {
      records.set(name, { ...own, before: cascaded.before });
    }
    if (records.size > recordsMax) break;
  }
  return [...records.values()];
}

/**
 * Returns true if the actor's first change of a record came after the cascade had deleted it. The
 * actor has then created a new record with the same id.
 */
async function isFirstChangedAfter(
  own: ChangedRecord,
  { before: deleted }: ChangedRecord,
  { actor, readLaterChanges }: ActorSelection,
): Promise<boolean> {
  if (own.before !== null || deleted === null) return false;
  for await (const change of readLaterChanges(own)) {
    if (change.record !== null && [change.actor, change.provedBy].includes(actor))
      return change.record.version > deleted.version;
  }
  return false;
}

/** Yields the records that existed when a cascade above them began, and were deleted since. */
async function* findCascadedRecords(
  session: MetactlSession,
  cascades: Cascades,
): AsyncGenerator<ChangedRecord> {
  const [earliest] = [...cascades.values()].sort();
  if (earliest === undefined) return;
  const request = { params: { since: earliest } };
  for await (const { items } of fetchQueryPages(session, 'ChangedSince', request, Infinity)) {
    for (const record of items as unknown as readonly ChangedRecord[]) {
      const { kind, namespace, id } = record;
      const since = await findCascadeAbove(session, record, cascades);
      if (since === null) continue;
      // Changes that other actors made before the record's cascade are not undone.
      const found =
        since === earliest
          ? [record]
          : (await session.query('ChangedSince', { params: { since, kind, id } }, namespace))[
              'items'
            ];
      yield* (found as readonly ChangedRecord[]).filter(wasDeleted);
    }
  }
}

async function findCascades(
  session: MetactlSession,
  selected: readonly ChangedRecord[],
  readLaterChanges: LaterChangeReader,
): Promise<Cascades> {
  const cascades = new Map<string, string>();
  for (const record of selected) {
    if (!wasDeleted(record) || record.other !== undefined) continue;
    if ((await session.kinds.find(record.kind))?.cascade !== true) continue;
    for await (const change of readLaterChanges(record)) {
      const began = change.record?.data['deletingAt'];
      if (typeof began !== 'string') continue;
      cascades.set(formatChangedRecord(record), new Date(Date.parse(began) - 1).toISOString());
      break;
    }
  }
  return cascades;
}

/** Returns the moment before the first cascade that reached a record, or null if none did. */
async function findCascadeAbove(
  session: MetactlSession,
  { kind: name, namespace, id }: RecordName,
  cascades: Cascades,
): Promise<string | null> {
  const kind = await session.kinds.find(name);
  if (!kind?.parent || (await session.kinds.find(kind.parent.kind))?.cascade !== true) return null;
  const parent = {
    kind: kind.parent.kind,
    namespace,
    id: parentIdOf(kind, keyFieldsOf(kind, id) ?? {}),
  };
  const own = cascades.get(formatChangedRecord(parent)) ?? null;
  const above = await findCascadeAbove(session, parent, cascades);
  return own === null || (above !== null && above < own) ? above : own;
}
