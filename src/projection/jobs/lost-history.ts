import type { PartitionId } from '@metad/foundation';
import { HISTORY_START_EVENT_TYPE } from '@metad/kinds/queries';
import {
  quoteIdentifier,
  sqlStateOf,
  type ProjectionJobThrottle,
  type ProjectionVersion,
  type RangeChecksums,
  type SqlDatabase,
} from '@metad/projection';
import type { ProjectionJobOptions } from './job-store.js';

/** The SQLSTATE codes for an undefined table and an undefined column. */
const UNDEFINED = new Set(['42P01', '42703']);

/**
 * Counts the rows of the live history table that the rebuilt table lacks, up to the checkpoints of
 * the rebuilt table. Returns null for other projections, and if the live table is missing, has
 * other key columns, or was built from a different Raft log.
 *
 * A start row holds a record's state in a snapshot. It does not replace the row of a change that
 * has the same key, and it is not lost if the rebuild has replayed the changes that it stood for.
 * Rows up to the replicated horizon are not counted, because retention gives them up. Neither
 * are rows that an erasure has yet to delete from the live table.
 *
 * A rollback that passes its verification switches regardless of this number, and logs it.
 */
export async function countLostHistoryRows(
  database: SqlDatabase,
  live: ProjectionVersion,
  rebuilt: ProjectionVersion,
  source: ProjectionJobOptions['source'],
  throttle: ProjectionJobThrottle,
  horizonOf: (partition: PartitionId) => number,
  checksums: RangeChecksums,
): Promise<number | null> {
  const [before] = live.tables;
  const [after] = rebuilt.tables;
  if (live.name !== 'history' || !before || !after || live.fault?.kind === 'foreign') return null;
  const sameKey = after.shape.columns
    .slice(0, after.shape.keyColumns)
    .map(({ name }) => `b.${quoteIdentifier(name)} = a.${quoteIdentifier(name)}`);
  const inRange = (table: string): string =>
    `${table}.partition = $1 AND ${table}.valid_from_index > $2 AND ${table}.valid_from_index <= $3`;
  const text = `SELECT count(*)::integer AS count FROM ${quoteIdentifier(before.name)} a
    WHERE ${inRange('a')} ${source === 'log' ? 'AND a.type <> $4' : ''}
      AND NOT EXISTS (SELECT FROM erasure__log e
        WHERE e.partition = $1 AND e.index >= a.valid_from_index AND e.namespace = a.namespace
          AND coalesce(e.kind = a.kind, true) AND coalesce(e.record_key = a.record_id, true))
      AND NOT EXISTS (SELECT FROM ${quoteIdentifier(after.name)} b
        WHERE ${inRange('b')} AND ${sameKey.join(' AND ')} AND (b.type = $4) = (a.type = $4))
      AND NOT EXISTS (SELECT FROM ${quoteIdentifier(after.name)} b
        WHERE ${inRange('b')} AND a.type = $4
          AND (b.valid_from_index, b.kind, b.namespace, b.record_id, b.version)
            = (a.valid_from_index, a.kind, a.namespace, a.record_id, a.version))`;
  let count = 0;
  try {
    for (const { partition, index } of rebuilt.cursors.values()) {
      const all = { partition, after: horizonOf(partition), to: index };
      const unequal = checksums.findUnequal(database, before.name, all, () => throttle.turn());
      for await (const span of unequal) {
        const values = [partition, span.after, span.to, HISTORY_START_EVENT_TYPE];
        const { rows } = await database.transaction(async (session) => {
          // The statistics lack the newest rows, so the planner would choose a loop that takes quadratic time.
          await session.run({ text: 'SET LOCAL enable_nestloop = off' });
          return session.run<{ readonly count: number }>({ text, values });
        });
        count += rows[0]?.count ?? 0;
      }
    }
  } catch (error) {
    if (UNDEFINED.has(sqlStateOf(error) ?? '')) return null;
    throw error;
  }
  return count;
}
