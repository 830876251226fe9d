// The cluster may not know which default a past version had. The record's history may still have it,
// because a record is rewritten to store a default before that default is replaced.
import { isJsonEqual } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import type { UncertainDefault } from '@metad/kinds/rules';
import type { RecordData } from '../declarative/record-document.js';
import type { ChangedRecord, Revert } from './changed-record.js';
import { isRewrite, type LaterChangeReader } from './later-changes.js';

type Path = UncertainDefault['path'];

const valueAt = (data: unknown, path: Path): unknown =>
  path.reduce(
    (parent, name): unknown =>
      typeof parent === 'object' && parent !== null ? Reflect.get(parent, name) : undefined,
    data,
  );

/** Gives the record's earlier state the defaults that were stored before anybody changed the record. */
export async function recoverDefaults(
  record: ChangedRecord,
  readLaterChanges: LaterChangeReader,
): Promise<ChangedRecord> {
  const { before, uncertainDefaults } = record;
  if (before === null || uncertainDefaults === undefined) return record;
  let rewritten: RecordData = before.data;
  for await (const change of readLaterChanges(record)) {
    if (change.record?.createdAt !== before.createdAt) break;
    if (!isRewrite(change) && !isJsonEqual(change.record.data, rewritten)) break;
    rewritten = change.record.data;
  }
  const data = structuredClone(before.data);
  const remaining: UncertainDefault[] = [];
  for (const field of uncertainDefaults) {
    const [stored, parent] = [
      valueAt(rewritten, field.path),
      valueAt(data, field.path.slice(0, -1)),
    ];
    // An equal value proves nothing, because a rewrite that is older than the field is presented alike.
    const isRevealed = stored !== undefined && !isJsonEqual(stored, valueAt(data, field.path));
    if (isRevealed && isObject(parent)) Reflect.set(parent, field.path.at(-1) ?? '', stored);
    else remaining.push(field);
  }
  return { ...record, before: { ...before, data }, uncertainDefaults: remaining };
}

/**
 * Returns the reason for a conflict if a revert would replace a value with a guess. An optional field
 * conflicts only if it holds its former default, because setting such a field must remain revertible.
 */
export function findGuessedValue({ before, now, uncertainDefaults = [] }: Revert): string | null {
  const guessed = uncertainDefaults.find(({ path, formerDefault }) => {
    const current = valueAt(now?.data, path);
    if (current === undefined || isJsonEqual(current, valueAt(before?.data, path))) return false;
    return formerDefault === undefined || isJsonEqual(current, formerDefault);
  });
  if (before === null || guessed === undefined) return null;
  return `its earlier value of ${guessed.path.join('.')} is not known, because the field's default may have changed`;
}
