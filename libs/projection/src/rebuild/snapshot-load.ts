import { asLogIndex, asRaftTerm, type LogIndex, type PartitionId } from '@metad/foundation';
import type { ProjectionCursor } from '../checkpoint/checkpoint.js';
import {
  NO_HORIZON,
  replaceTableHorizon,
  type HistoryHorizon,
  type TableHorizon,
} from '../checkpoint/history-horizon.js';
import type { SqlDatabase } from '../postgres/sql-database.js';
import type { ProjectionBatch } from '../processor/projection-batch.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import type { TimeSlicer } from '../processor/time-slicer.js';
import { RowDigest } from '../table/row-digest.js';
import { quoteIdentifier } from '../table/statements.js';
import type { ProjectionTableDefinition, Row } from '../table/table-shape.js';
import { recordPages } from './record-pages.js';
import type { PartitionRecordsAtLogIndex } from './verification.js';

/** Existing rows of an append-only table that stand for a partition's log up to `index`. */
export interface InheritedRows extends Omit<PartitionRecordsAtLogIndex, 'records'> {
  readonly table: ProjectionTableDefinition;
  readonly rows: AsyncIterable<readonly Row[]>;
  /** The horizon of the table from which the rows come, or null if none is stored. */
  readonly horizon: TableHorizon | null;
}

/** What the new tables hold for a partition before the first log entry is replayed. */
export type RebuildStart = PartitionRecordsAtLogIndex | InheritedRows;

interface SnapshotLoadPorts {
  readonly changesMax: number;
  readonly slices: TimeSlicer;
  /** Returns the start of the partition's rebuild, or null if it starts with the first entry. */
  findStart(): Promise<RebuildStart | null>;
  /** Returns the partition's replicated horizon. */
  horizon(): HistoryHorizon;
  /** Returns an upper bound on the timestamp of the log entry at `index`, in milliseconds. */
  timeAfter(index: LogIndex): Promise<number>;
  createBatch(): ProjectionBatch;
  write(batch: ProjectionBatch): Promise<void>;
  turn(): Promise<void>;
}

/**
 * Fills new projection tables with a partition's records from a snapshot, after deleting the rows
 * that an earlier attempt has left. The partition's checkpoint stays at 0 until its last row is
 * written. A history table also gets the horizon from which it is complete.
 */
export async function loadPartitionRows(
  database: SqlDatabase,
  version: ProjectionVersion,
  partition: PartitionId,
  ports: SnapshotLoadPorts,
): Promise<void> {
  const cursor = version.cursors.get(partition);
  if (!cursor) return;
  const isHistory = version.definition.handler.rowsOf === undefined;
  if (cursor.index > 0 || cursor.digest.rows > 0)
    await clearPartitionRows(database, version, cursor);
  const replicated = ports.horizon();
  const start = await ports.findStart();
  if (isHistory) {
    const horizon = await horizonOf(start, replicated, ports);
    await replaceTableHorizon(database, version, partition, horizon);
  }
  if (start === null) return;
  let batch = ports.createBatch();
  let writing = Promise.resolve();
  // The next batch is filled while PostgreSQL writes this one.
  const flush = async (): Promise<void> => {
    await writing;
    await ports.turn();
    writing = ports.write(batch);
    writing.catch(() => undefined);
    batch = ports.createBatch();
  };
  try {
    if ('rows' in start) {
      for await (const rows of start.rows) {
        for (const row of rows) batch.copy(version, cursor, start.table, row);
        if (batch.changes >= ports.changesMax) await flush();
      }
    } else {
      for await (const page of recordPages(start.records)) {
        for (const record of page) {
          batch.load(version, cursor, record);
          if (batch.changes >= ports.changesMax) await flush();
          else if (ports.slices.isOver) await ports.slices.next();
        }
      }
    }
  } finally {
    await writing;
  }
  batch.touch(cursor);
  cursor.index = start.index;
  cursor.term = start.term;
  cursor.time = start.time;
  await ports.write(batch);
}

async function horizonOf(
  start: RebuildStart | null,
  replicated: HistoryHorizon,
  ports: SnapshotLoadPorts,
): Promise<TableHorizon | null> {
  if (start === null) return { ...NO_HORIZON, trimmed: NO_HORIZON.index };
  if ('rows' in start) return start.horizon;
  const { index, time } = start;
  const known = [replicated, ports.horizon()].find((horizon) => horizon.index === index);
  const at = known?.at ?? Math.max(replicated.at, time > 0 ? time : await ports.timeAfter(index));
  return { index, at, trimmed: index };
}

/** Deletes a partition's rows from new tables, and resets its checkpoint. */
export async function clearPartitionRows(
  database: SqlDatabase,
  version: ProjectionVersion,
  cursor: ProjectionCursor,
): Promise<void> {
  const key = [version.name, version.version, cursor.partition];
  const where = 'WHERE projection = $1 AND version = $2 AND partition = $3';
  await database.transaction(async (session) => {
    await session.run({
      text: `UPDATE projection_checkpoint SET index = 0, term = 0, digest = $4, row_count = 0 ${where}`,
      values: [...key, new RowDigest().toString()],
    });
    for (const { name } of version.tables) {
      const text = `DELETE FROM ${quoteIdentifier(name)} WHERE partition = $1`;
      await session.run({ text, values: [cursor.partition] });
    }
  });
  cursor.index = asLogIndex(0);
  cursor.term = asRaftTerm(0);
  cursor.digest.high = cursor.digest.low = cursor.digest.rows = 0;
}
