import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import type { SqlSession } from '../postgres/sql-database.js';

/**
 * Returns the log index up to which no version of the history table holds a change of a partition.
 * Retired and unfinished versions count too, unless they have no rows of the partition.
 */
export async function readTrimmedThrough(
  session: SqlSession,
  partition: PartitionId,
): Promise<LogIndex> {
  const { rows } = await session.run<{ readonly index: number | null }>({
    text: `SELECT min(coalesce(c.trimmed_index, 0))::float8 AS index
      FROM projection_checkpoint c JOIN projection_version v USING (projection, version)
      WHERE projection = 'history' AND partition = $1 AND (v.state = 'live' OR c.row_count > 0)`,
    values: [partition],
  });
  return asLogIndex(rows[0]?.index ?? 0);
}
