import type { LogIndex, PartitionId } from '@metad/foundation';
import type { ProjectionLogEntrySource } from '../processor/entry-source.js';
import type { Row } from '../table/table-shape.js';

/** Maximum number of log entries requested in one read. */
const entriesMax = 1_000;

const recordKey = (record: Record<'kind' | 'namespace' | 'key', string>): string =>
  `${record.kind}\u0000${record.namespace}\u0000${record.key}`;

/**
 * Reads a partition's log from `after` up to `end`, and returns a function that tells whether an
 * `erase` entry in that range deletes a given history row.
 */
export async function findErasedRows(
  source: Pick<ProjectionLogEntrySource, 'read'>,
  partition: PartitionId,
  { after, end }: { readonly after: LogIndex; readonly end: LogIndex },
): Promise<(row: Row) => boolean> {
  const erasedAt = new Map<string, number>();
  for (let at = after; at < end;) {
    const entries = await source.read(partition, at, Math.min(entriesMax, end - at));
    for (const { erased, index } of entries) {
      if (erased && !erased.onlyReadModels)
        erasedAt.set(recordKey({ kind: '', key: '', ...erased }), index);
    }
    at = entries.at(-1)?.index ?? end;
  }
  return (row) => {
    const [index, , kind = '', namespace = '', key = ''] = row.slice(0, 5).map(String);
    const scopes = [
      recordKey({ kind, namespace, key }),
      recordKey({ kind: '', namespace, key: '' }),
    ];
    return scopes.some((scope) => Number(index) <= (erasedAt.get(scope) ?? -1));
  };
}
