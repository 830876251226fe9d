import type { KindDeclaration } from '@metad/kinds';
import { isPermissionDeniedError } from '../session/kind-declaration-resolver.js';
import type { ChangedRecord } from './changed-record.js';
import type { LaterChangeReader } from './later-changes.js';
import { recoverRenamedFields } from './renamed-fields.js';
import { recoverDefaults } from './uncertain-defaults.js';

/** Maximum number of histories that are read concurrently. */
const atOnceMax = 8;

/** Adds to the earlier state of each record the values that only the record's history reveals. */
export async function completeEarlierStates(
  records: readonly ChangedRecord[],
  kinds: ReadonlyMap<string, KindDeclaration>,
  readLaterChanges: LaterChangeReader,
): Promise<ChangedRecord[]> {
  const complete = async (record: ChangedRecord): Promise<ChangedRecord> => {
    const kind = kinds.get(record.kind);
    if (kind === undefined) return record;
    try {
      const withDefaults = await recoverDefaults(record, readLaterChanges);
      return await recoverRenamedFields(withDefaults, kind, readLaterChanges);
    } catch (error) {
      if (isPermissionDeniedError(error)) return record;
      throw error;
    }
  };
  const completed: ChangedRecord[] = [];
  for (let at = 0; at < records.length; at += atOnceMax)
    completed.push(...(await Promise.all(records.slice(at, at + atOnceMax).map(complete))));
  return completed;
}
