import type { SqlDatabase, SqlSession } from '../postgres/sql-database.js';
import { RowDigest, tableHashSeed } from '../table/row-digest.js';
import { tableName, type ProjectionTableDefinition } from '../table/table-shape.js';
import { deleteHistoryRows, type Erasure, type HistoryScanPosition } from './history-rows.js';

/** One version of a projection's history table, as the catalog of versions declares it. */
interface StoredHistoryTable {
  readonly projection: string;
  readonly version: number;
  readonly shape: ProjectionTableDefinition;
}

/**
 * Erases rows from a history table that does not follow the log, such as a paused or a replaced
 * one. Each transaction also moves the digest, so the table can still be verified and resumed.
 * `incarnations` are those whose logs contain the `erase` entry.
 * `turn` is called before each transaction, and throws to interrupt the erasure.
 */
export async function eraseFromStoppedHistory(
  database: SqlDatabase,
  incarnations: readonly string[],
  table: StoredHistoryTable,
  erasure: Erasure,
  turn: () => void,
): Promise<void> {
  // Another incarnation may have had another layout, and so the target in any partition.
  const { rows } = await database.run<Pick<Erasure, 'partition'>>({
    text: `SELECT partition FROM projection_checkpoint
      WHERE projection = $1 AND version = $2 AND (partition = $3 OR incarnation <> ALL($4::text[]))`,
    values: [table.projection, table.version, erasure.partition, incarnations],
  });
  for (const { partition } of rows)
    await eraseFromPartition(database, incarnations, table, { ...erasure, partition }, turn);
}

async function eraseFromPartition(
  database: SqlDatabase,
  incarnations: readonly string[],
  { projection, version, shape }: StoredHistoryTable,
  erasure: Erasure,
  turn: () => void,
): Promise<void> {
  const table = { shape, name: tableName(shape, version), seed: tableHashSeed(shape.name) };
  const key = [projection, version, erasure.partition];
  const where = 'WHERE projection = $1 AND version = $2 AND partition = $3';
  const step = async (session: SqlSession, from: HistoryScanPosition | null) => {
    const { rows } = await session.run<{ digest: string; count: number; incarnation: string }>({
      text: `SELECT digest, row_count::float8 AS count, incarnation FROM projection_checkpoint
        ${where} AND to_regclass($4) IS NOT NULL FOR UPDATE`,
      values: [...key, table.name],
    });
    const [stored] = rows;
    if (stored === undefined) return null;
    const digest = RowDigest.parse(stored.digest, stored.count);
    // The rows of another log have other indexes, and all precede the erasure.
    const index = incarnations.includes(stored.incarnation)
      ? erasure.index
      : Number.MAX_SAFE_INTEGER;
    const covered = { ...erasure, index };
    const next = await deleteHistoryRows(session, table, covered, digest ?? new RowDigest(), from);
    if (digest !== null && digest.rows !== stored.count) {
      await session.run({
        text: `UPDATE projection_checkpoint SET digest = $4, row_count = $5 ${where}`,
        values: [...key, digest.toString(), digest.rows],
      });
    }
    return next;
  };
  let position: HistoryScanPosition | null = null;
  do {
    turn();
    const from: HistoryScanPosition | null = position;
    position = await database.transaction((session) => step(session, from));
  } while (position !== null);
}
