import type { PartitionId } from '@metad/foundation';
import { HISTORY_START_EVENT_TYPE } from '@metad/kinds/queries';
import {
  NO_HORIZON,
  quoteIdentifier,
  raiseTableHorizon,
  type ProjectionVersion,
  type RebuildRecordSource,
  type SqlDatabase,
} from '@metad/projection';

interface FirstChange {
  readonly index: number;
  readonly at: number;
  /** The version of the first row if that row is a change, and null if it is a start row. */
  readonly version: number | null;
}

interface SnapshotHorizonDependencies {
  readonly database: SqlDatabase;
  readonly source: Pick<RebuildRecordSource, 'atSnapshot'>;
}

/** Calls `publishSnapshotHorizon` for all partitions, so that the history can be compared with the log. */
export async function publishSnapshotHorizons(
  ports: SnapshotHorizonDependencies & { partitions(): readonly PartitionId[] },
  version: ProjectionVersion,
): Promise<void> {
  if (version.name !== 'history') return;
  for (const partition of ports.partitions())
    await publishSnapshotHorizon(ports, version, partition);
}

/**
 * Stores the horizon of a history table that an earlier release built from a snapshot. Those
 * releases did not record the snapshot, so the horizon is placed just before the first change, and
 * no later than the activation of the table. Does nothing for any other table.
 */
export async function publishSnapshotHorizon(
  ports: SnapshotHorizonDependencies,
  live: ProjectionVersion,
  partition: PartitionId,
): Promise<void> {
  const { database, source } = ports;
  const { rows: unknown } = await database.run<{ index: number; activated: number }>({
    text: `SELECT c.index::float8, ceil(extract(epoch FROM v.activated_at) * 1000)::float8 AS activated
      FROM projection_checkpoint c JOIN projection_version v USING (projection, version)
      WHERE projection = $1 AND version = $2 AND partition = $3
        AND v.source = 'snapshot' AND c.horizon_index IS NULL`,
    values: [live.name, live.version, partition],
  });
  const [checkpoint] = unknown;
  const [table] = live.tables;
  if (!checkpoint || !table) return;
  const rowsOfPartition = `FROM ${quoteIdentifier(table.name)} WHERE partition = $1`;
  const { rows: changes } = await database.run<FirstChange>({
    text: `SELECT valid_from_index::float8 AS index, valid_from::float8 AS at,
        (SELECT CASE WHEN type <> $2 THEN version::float8 END ${rowsOfPartition}
          ORDER BY valid_from_index, step LIMIT 1) AS version
      ${rowsOfPartition} AND type <> $2 ORDER BY valid_from_index, step LIMIT 1`,
    values: [partition, HISTORY_START_EVENT_TYPE],
  });
  const [first] = changes;
  const hasSnapshot = async (): Promise<boolean> => {
    const snapshot = await source.atSnapshot(partition);
    snapshot?.close?.();
    return snapshot !== null;
  };
  // Versions are counted per partition, so a complete history begins with version 1. Without a
  // snapshot, the rebuild has replayed the whole log.
  const isComplete = first
    ? first.version === 1
    : (await database.run({ text: `SELECT ${rowsOfPartition} LIMIT 1`, values: [partition] })).rows
        .length === 0 && !(await hasSnapshot());
  const index = first ? first.index - 1 : checkpoint.index;
  const at = Math.min(first?.at ?? Infinity, checkpoint.activated);
  const horizon = isComplete ? NO_HORIZON : { index, at };
  await raiseTableHorizon(database, live, partition, { ...horizon, trimmed: horizon.index });
}
