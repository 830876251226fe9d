import type { PartitionId } from '@metad/foundation';
import type { SqlSession } from '../postgres/sql-database.js';

/** The point in a partition's log up to which history is given up. Index 0 means none. */
export interface HistoryHorizon {
  readonly index: number;
  /** No log entry up to `index` has a later timestamp. In milliseconds since the epoch. */
  readonly at: number;
}

export const NO_HORIZON: HistoryHorizon = { index: 0, at: 0 };

/** The horizon of one partition in one version of a history table. */
export interface TableHorizon extends HistoryHorizon {
  /**
   * Up to this log index the table holds only start rows, one for each record. The value is below
   * `index` while the table is being trimmed.
   */
  readonly trimmed: number;
}

interface TableVersion {
  readonly name: string;
  readonly version: number;
}

const WHERE = 'WHERE projection = $1 AND version = $2 AND partition = $3';

/** Returns the horizon that is stored with a checkpoint, or null if none has been stored. */
export async function readTableHorizon(
  session: SqlSession,
  { name, version }: TableVersion,
  partition: PartitionId,
): Promise<TableHorizon | null> {
  const { rows } = await session.run<TableHorizon>({
    text: `SELECT horizon_index::float8 AS index, horizon_time::float8 AS at,
        trimmed_index::float8 AS trimmed
      FROM projection_checkpoint ${WHERE} AND horizon_index IS NOT NULL`,
    values: [name, version, partition],
  });
  return rows[0] ?? null;
}

/** Stores a horizon with a checkpoint. None of the stored values ever decreases. */
export async function raiseTableHorizon(
  session: SqlSession,
  { name, version }: TableVersion,
  partition: PartitionId,
  { index, at, trimmed }: TableHorizon,
): Promise<void> {
  await session.run({
    text: `UPDATE projection_checkpoint SET horizon_index = greatest(horizon_index, $4),
      horizon_time = greatest(horizon_time, $5), trimmed_index = greatest(trimmed_index, $6) ${WHERE}`,
    values: [name, version, partition, index, at, trimmed],
  });
}

/** Overwrites or removes the horizon of a table that is not live yet. */
export async function replaceTableHorizon(
  session: SqlSession,
  { name, version }: TableVersion,
  partition: PartitionId,
  horizon: TableHorizon | null,
): Promise<void> {
  const { index = null, at = null, trimmed = null } = horizon ?? {};
  await session.run({
    text: `UPDATE projection_checkpoint
      SET horizon_index = $4, horizon_time = $5, trimmed_index = $6 ${WHERE}`,
    values: [name, version, partition, index, at, trimmed],
  });
}
