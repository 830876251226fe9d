/**
 * Relates history rows of other incarnations to the current logs. A change of the layout gives the
 * records other partitions and log indexes, and partition 0 stores where the former logs ended. It
 * knows nothing of an incarnation that was abandoned by restoring an earlier backup.
 *
 * A repeated erasure can delete more than it did at first. Suppose that a record is erased, the
 * layout is changed, and a record with the same id is created. After a return to the backup from
 * before that change, its erasure also deletes the retained rows of the new record.
 */
import type { SqlSession } from '@metad/projection';
import type { FormerLayout } from '@metad/state-machine';
import type { ClusterLogIdentity } from '../schema/schema-membership.js';

export type Lineage = Required<Omit<ClusterLogIdentity, 'clusterId'>>;

/** The incarnation that built a history table, and the log indexes that the table has reached. */
export interface TableOrigin {
  readonly incarnation: string;
  readonly indexes: ReadonlyMap<number, number>;
}

export async function readTableOrigin(session: SqlSession, version: number): Promise<TableOrigin> {
  const { rows } = await session.run<{ incarnation: string; partition: number; index: number }>({
    text: `SELECT incarnation, partition, index::float8 FROM projection_checkpoint
      WHERE projection = 'history' AND version = $1 ORDER BY partition`,
    values: [version],
  });
  // A later incarnation with more partitions adds empty checkpoints of its own.
  const incarnation = rows[0]?.incarnation ?? '';
  return { incarnation, indexes: new Map(rows.map(({ partition, index }) => [partition, index])) };
}

/** Returns the layouts that have ended since an incarnation began, beginning with its own. */
function layoutsSince({ former, formerLayouts }: Lineage, incarnation: string): FormerLayout[] {
  const at = former.indexOf(incarnation);
  return at < 0 ? [] : formerLayouts.filter((layout) => former.includes(layout.incarnation, at));
}

export const hasFormerLayout = (lineage: Lineage, incarnation: string): boolean =>
  layoutsSince(lineage, incarnation).length > 0;

function sharedIndex(layout: FormerLayout, incarnation: string, partition: number): number {
  const ends = [...(layout.forks ?? []), layout];
  const at = ends.findIndex((end) => end.incarnation === incarnation);
  return at < 0 ? 0 : Math.min(...ends.slice(at).map((end) => end.lastIndexes[partition] ?? 0));
}

/**
 * Returns the index up to which a change of the layout has read an incarnation's log, or 0. The
 * earlier changes are in the new logs, unless they were erased, trimmed or dropped on purpose.
 */
export function restoredIndex(lineage: Lineage, incarnation: string, partition: number): number {
  const [layout] = layoutsSince(lineage, incarnation);
  return layout ? sharedIndex(layout, incarnation, partition) : 0;
}

/**
 * Returns the latest former layout with an erasure that a table has missed. Such an erasure cannot be
 * repeated, because the new logs neither contain nor remember it.
 */
export function findLayoutWithMissedErasure(
  lineage: Lineage,
  { incarnation, indexes }: TableOrigin,
): FormerLayout | undefined {
  return layoutsSince(lineage, incarnation).findLast((layout) =>
    layout.erasureIndexes.some(
      (index, partition) =>
        index > Math.min(indexes.get(partition) ?? 0, sharedIndex(layout, incarnation, partition)),
    ),
  );
}
