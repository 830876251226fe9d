/**
 * The column `projection_checkpoint.is_whole` is a checkpoint's *mark*. It says that the version's
 * stored checkpoints meet the requirements of this partition's entries up to this checkpoint. That
 * stays true while the other checkpoints advance, so a batch changes the mark only in the rows that
 * it writes anyway. A version is *whole* if all its checkpoints have the mark or are at index 0.
 */
import type { SqlSession } from '../postgres/sql-database.js';
import type { ProjectionBatch } from '../processor/projection-batch.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import type { Requirement } from './cut.js';

/**
 * Returns true if a version's cursors meet the requirements of the entries that it has passed in a
 * batch. The batch then compares the required checkpoints too, because the database may have lost
 * the batches that wrote them.
 */
export function meetsRequirements(
  batch: ProjectionBatch,
  { cursors }: ProjectionVersion,
  requirements: readonly Requirement[],
): boolean {
  for (const { entry, partition, index } of requirements) {
    const own = cursors.get(entry.partition);
    if (own === undefined || !batch.hasPassed(own, entry.index)) continue;
    const required = cursors.get(partition);
    if (required === undefined || required.index < index) return false;
    batch.touch(required);
  }
  return true;
}

/**
 * Marks a live version as whole if it has the same checkpoints as a whole version of any
 * projection. This is how rebuilt, new and resumed tables become whole. It waits for no lock: a row
 * that is being written is left to the next call.
 */
export async function copyWholeMarks(session: SqlSession): Promise<void> {
  await session.run({
    text: `WITH versions AS MATERIALIZED (
        SELECT projection, version, state, incarnation, bool_and(is_whole OR index = 0) AS is_whole,
          array_agg(partition ORDER BY partition) AS partitions,
          array_agg(index ORDER BY partition) AS indexes
        FROM projection_checkpoint JOIN projection_version USING (projection, version)
        WHERE state IN ('live', 'previous') GROUP BY projection, version, state, incarnation),
      proved AS (
        SELECT c.projection, c.version, c.partition
        FROM versions v CROSS JOIN unnest(v.partitions, v.indexes) AS p(partition, index)
          JOIN projection_checkpoint c ON (c.projection, c.version, c.partition, c.index)
            = (v.projection, v.version, p.partition, p.index)
        WHERE v.state = 'live' AND NOT v.is_whole AND EXISTS (SELECT FROM versions w
          WHERE w.is_whole AND w.incarnation = v.incarnation AND w.indexes = v.indexes)
        FOR UPDATE OF c SKIP LOCKED)
      UPDATE projection_checkpoint c SET is_whole = true FROM proved p
      WHERE (c.projection, c.version, c.partition) = (p.projection, p.version, p.partition)`,
  });
}
