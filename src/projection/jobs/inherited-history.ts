import type { StoredRecord } from '@metad/eventsourcing';
import { asLogIndex, type PartitionId } from '@metad/foundation';
import {
  FencedError,
  readAppendedRows,
  readTableHorizon,
  receiveRecords,
  sleepBeforeRetry,
  type PartitionRecordsAtLogIndex,
  type InheritedRows,
  type ProjectionJobThrottle,
  type ProjectionTableDefinition,
  type Row,
} from '@metad/projection';
import { hasFormerLayout, readTableOrigin } from '../history/former-layouts.js';
import { publishSnapshotHorizon } from '../history/snapshot-horizon.js';
import { isMissingSchemaObjectError } from '../schema/projection-schema.js';
import type { ProjectionJobDependencies } from './jobs-ports.js';

/**
 * Returns the rows with which a partition's rebuilt history can start, or null if it must start
 * from the snapshot alone.
 *
 * A cluster that was restored without its archive has a log that starts at the snapshot which the
 * restore wrote. The live table, which the previous incarnation built, may then be the only copy of
 * the earlier history. Its rows before the snapshot's index are taken over if they lead to exactly
 * the records of the snapshot. Rows from that index on belong to the history that was lost. No
 * rows are taken over from a table that may have missed an erasure whose target is forgotten, or from
 * a table of another layout, whose rows have other indexes.
 */
export async function findInheritedHistory(
  ports: ProjectionJobDependencies,
  partition: PartitionId,
  throttle: ProjectionJobThrottle,
): Promise<InheritedRows | null> {
  const { database, processor, source } = ports;
  const live = processor.versions.find(({ name }) => name === 'history');
  const [table] = live?.tables ?? [];
  if (!live || !table) return null;
  const { incarnation: builder, indexes } = await readTableOrigin(database, live.version);
  const checkpoint = indexes.get(partition);
  if (checkpoint === undefined || builder === ports.incarnation || hasFormerLayout(ports, builder))
    return null;
  const { forgottenThrough } = await ports.erasures(partition);
  const snapshot = await source.atSnapshot(partition);
  if (snapshot === null) return null;
  if (checkpoint < Math.min(forgottenThrough, snapshot.index)) {
    snapshot.close?.();
    return null;
  }
  const states = new Map<string, string>();
  for (const record of await receiveRecords(snapshot.records))
    states.set(identityOf(record), stateOf(record));
  // Equal records show that both logs have the same origin, unless there are no records.
  if (states.size === 0 && !ports.former.includes(builder)) return null;
  const rows = () => readAppendedRows(database, table, partition, asLogIndex(snapshot.index - 1));
  try {
    const reached = await lastStates(table.shape, rows(), throttle);
    if (reached.size !== states.size) return null;
    for (const [identity, state] of states) if (reached.get(identity) !== state) return null;
  } catch (error) {
    if (isMissingSchemaObjectError(error)) return null;
    throw error;
  }
  const { index, term, time } = snapshot;
  await publishSnapshotHorizon(ports, live, partition);
  const horizon = await readTableHorizon(database, live, partition);
  if (horizon !== null && horizon.index >= index) return null;
  return { index, term, time, table: table.shape, rows: rows(), horizon };
}

/**
 * Returns the rows of the live history table up to `state`, for a rebuild that can replay only the
 * entries after it, for example because `METAD_ARCHIVE` has removed the earlier ones. Returns null if
 * the live table has no earlier history, or cannot supply all of it.
 */
export async function keepLiveHistory(
  ports: ProjectionJobDependencies,
  partition: PartitionId,
  { index, term, time }: PartitionRecordsAtLogIndex,
  throttle: ProjectionJobThrottle,
): Promise<InheritedRows | null> {
  const { database, processor, clock } = ports;
  const live = processor.versions.find(({ name }) => name === 'history');
  const [table] = live?.tables ?? [];
  if (!live || !table || live.fault?.kind === 'missing') return null;
  if (live.fault?.kind === 'foreign') return findInheritedHistory(ports, partition, throttle);
  await publishSnapshotHorizon(ports, live, partition);
  const readHorizon = () => readTableHorizon(database, live, partition);
  let horizon = await readHorizon();
  const isBusy = (): boolean =>
    (horizon !== null && horizon.trimmed < horizon.index) ||
    (live.cursors.get(partition)?.index ?? 0) < index;
  while (live.fault === null && processor.versions.includes(live) && isBusy()) {
    await sleepBeforeRetry(clock, 0);
    await throttle.turn();
    horizon = await readHorizon();
  }
  if ((horizon?.index ?? 0) >= index || (live.cursors.get(partition)?.index ?? 0) < index)
    return null;
  const chunks = readAppendedRows(database, table, partition, index);
  const before = horizon?.index;
  async function* rows(): AsyncIterable<readonly Row[]> {
    yield* chunks;
    if ((await readHorizon())?.index === before) return;
    throw new FencedError(`the history of partition ${partition} was trimmed while it was copied`);
  }
  return { index, term, time, table: table.shape, rows: rows(), horizon };
}

const identityOf = ({ kind, namespace, key }: Pick<StoredRecord, 'kind' | 'namespace' | 'key'>) =>
  `${kind}\u0000${namespace}\u0000${key}`;

const stateOf = (record: Readonly<Record<'version' | 'createdAt' | 'index', unknown>>): string =>
  `${String(record.version)} ${String(record.createdAt)} ${String(record.index)}`;

/** Returns the state of each record that exists after the given history rows. */
async function lastStates(
  { columns }: ProjectionTableDefinition,
  chunks: AsyncIterable<readonly Row[]>,
  throttle: ProjectionJobThrottle,
): Promise<ReadonlyMap<string, string>> {
  const places = new Map(columns.map(({ name }, at) => [name, at]));
  const states = new Map<string, string>();
  for await (const rows of chunks) {
    await throttle.turn();
    for (const row of rows) {
      const cell = (name: string): unknown => row[places.get(name) ?? -1];
      const identity = identityOf({
        kind: String(cell('kind')),
        namespace: String(cell('namespace')),
        key: String(cell('record_id')),
      });
      if (cell('record') === null) states.delete(identity);
      else
        states.set(
          identity,
          stateOf({
            version: cell('version'),
            createdAt: cell('created_at'),
            index: cell('valid_from_index'),
          }),
        );
    }
  }
  return states;
}
