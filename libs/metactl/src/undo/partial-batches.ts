import { formatChangedRecord, type ChangedRecord } from './changed-record.js';
import type { UndoConflict } from './select-reverts.js';

type RecordName = Pick<ChangedRecord, 'kind' | 'id'>;

/** A batch or transaction that changed several records, as returned by the `BatchesSince` query. */
export interface PastBatch {
  readonly namespace: string;
  readonly commandId: string;
  readonly command: string;
  readonly changes: readonly (RecordName & { readonly version: number; readonly at: string })[];
}

/** A batch or transaction of which an undo reverts only some changes. */
export interface PartialBatch extends Omit<PastBatch, 'changes'> {
  readonly reverted: readonly RecordName[];
  readonly kept: readonly RecordName[];
}

interface Undo {
  readonly since: string;
  /** The records that the undo has selected. */
  readonly records: readonly ChangedRecord[];
  readonly plan: {
    readonly reverts: readonly ChangedRecord[];
    readonly conflicts: readonly UndoConflict[];
  };
  /** The planned reverts that the cluster has rejected. */
  readonly refused: readonly UndoConflict[];
}

const keyOf = (namespace: string, { kind, id }: RecordName): string =>
  formatChangedRecord({ kind, namespace, id });
const indexRecords = (records: readonly ChangedRecord[]): Map<string, ChangedRecord> =>
  new Map(records.map((record) => [keyOf(record.namespace, record), record]));

/**
 * Returns the group of each record that a batch changed together with another of `records`. Batches
 * that share a record form one group, because one write reverts all changes of that record.
 */
export function groupByBatch(
  records: readonly ChangedRecord[],
  batches: readonly PastBatch[],
): ReadonlyMap<ChangedRecord, readonly ChangedRecord[]> {
  const selected = indexRecords(records);
  const groups = new Map<ChangedRecord, ChangedRecord[]>();
  for (const { namespace, changes } of batches) {
    const joined = changes.flatMap((change) => {
      const record = selected.get(keyOf(namespace, change));
      if (record === undefined || change.version <= (record.before?.version ?? 0)) return [];
      return [groups.get(record) ?? [record]];
    });
    const [largest = [], ...others] = [...new Set(joined)].sort((a, b) => b.length - a.length);
    if (others.length > 0) groups.set(largest[0] as ChangedRecord, largest);
    for (const record of others.flat()) {
      largest.push(record);
      groups.set(record, largest);
    }
  }
  return groups;
}

/**
 * Finds the batches that an undo splits. A change stays if its record is not selected or is in
 * conflict, or if it precedes `since`, which can fall between the commits of two partitions.
 */
export function findPartialBatches(
  batches: readonly PastBatch[],
  { since, records, plan, refused }: Undo,
): PartialBatch[] {
  const selected = indexRecords(records);
  const written = indexRecords(plan.reverts);
  const conflicting = indexRecords([...plan.conflicts, ...refused].map(({ record }) => record));
  return batches.flatMap(({ changes, ...batch }) => {
    const [reverted, kept]: [RecordName[], RecordName[]] = [[], []];
    for (const { version, at, ...name } of changes) {
      const key = keyOf(batch.namespace, name);
      const record = selected.get(key);
      const isLater = at > since && version > (record?.before?.version ?? 0);
      if (record === undefined || conflicting.has(key) || !isLater) kept.push(name);
      else if (written.has(key)) reverted.push(name);
    }
    return reverted.length > 0 && kept.length > 0 ? [{ ...batch, reverted, kept }] : [];
  });
}

/** Number of records that a warning names. The output in JSON or YAML has them all. */
const namedRecordsMax = 3;

export function formatPartialBatch({ command, commandId, namespace, kept }: PartialBatch): string {
  const names = kept.slice(0, namedRecordsMax).map((name) => keyOf(namespace, name));
  const more = kept.length > names.length ? ` and ${kept.length - names.length} more` : '';
  return `warning: the undo covers only part of ${command.toLowerCase()} ${commandId}; it does not revert ${names.join(', ')}${more}`;
}
