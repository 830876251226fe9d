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
 * Returns the reason for a conflict if a revert would replace a value with a guess. With `bypass`, a field
 * that has become optional may lose any value but its former default, so that setting it can be reverted.
 */
export function findGuessedValue(
  { before, now, uncertainDefaults = [] }: Revert,
  bypass: boolean,
): string | null {
  if (before === null) return null;
  for (const { path, formerDefault } of uncertainDefaults) {
    const current = valueAt(now?.data, path);
    if (current === undefined || isJsonEqual(current, valueAt(before.data, path))) continue;
    const unknown = `its earlier value of ${path.join('.')} is not known`;
    if (formerDefault === undefined || isJsonEqual(current, formerDefault))
      return `${unknown}, because the field's default may have changed`;
    if (!bypass)
      return `${unknown}: it had either no value or the former default ${JSON.stringify(formerDefault)}; pass --bypass to remove the value`;
  }
  return null;
}
