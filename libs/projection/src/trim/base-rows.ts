import type { StoredRecord } from '@metad/eventsourcing';
import type { RowSink } from '../handler/projection-handler.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import type { Row } from '../table/table-shape.js';

/** Identifies a record: its kind, namespace and id. */
export type RecordIdentity = readonly [kind: string, namespace: string, id: string];

/** The key of a history row consists of the log index, the step and the record's identity. */
export const identityOfRow = (row: Row): RecordIdentity => [
  String(row[2]),
  String(row[3]),
  String(row[4]),
];

export type RecordName = Pick<StoredRecord, 'kind' | 'namespace' | 'key'>;

export const identityOfRecord = ({ kind, namespace, key }: RecordName): RecordIdentity => [
  kind,
  namespace,
  key,
];

export const identityKey = ([kind, namespace, id]: RecordIdentity): string =>
  `${kind}\u0000${namespace}\u0000${id}`;

/**
 * Returns the text of the row with which a record's history starts at the horizon, given the text
 * of its last row up to the horizon. Returns null if the record's history has no start row.
 */
export type StartRowLookup = (record: RecordIdentity, lastRow: string) => string | null;

/** Returns the row that a rebuild writes for a record of a snapshot, or null if it writes none. */
export function startRowOf({ definition }: ProjectionVersion, record: StoredRecord): Row | null {
  let found: Row | null = null;
  const sink: RowSink = {
    append: (_table, row) => void (found = row),
    replace: () => {
      throw new TypeError(`projection ${definition.name} is append-only and cannot replace rows`);
    },
  };
  definition.handler.beginWith?.(record, sink);
  return found;
}
