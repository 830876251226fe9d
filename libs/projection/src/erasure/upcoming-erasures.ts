import { asLogIndex, type PartitionId } from '@metad/foundation';
import type { SqlSession } from '../postgres/sql-database.js';
import type { ProjectionLogEntrySource } from '../processor/entry-source.js';
import type { Row } from '../table/table-shape.js';
import { findErasedRows } from './erased-rows.js';

interface ScannedRange {
  readonly end: number;
  readonly isErased: (row: Row) => boolean;
}

/**
 * The erasures that a rebuild or rollback of the history has yet to reach. The job omits the rows
 * that they cover, because it may end before it reaches the `erase` entry that would delete them.
 * `erasure__log` keeps only the index of a completed erasure, so the target is read from the log.
 */
export class UpcomingErasures {
  private readonly ranges = new Map<PartitionId, readonly ScannedRange[]>();

  constructor(
    private readonly database: SqlSession,
    private readonly incarnation: string,
    private readonly source: Pick<ProjectionLogEntrySource, 'read'>,
  ) {}

  /** Reads the erasures after index `after` and up to `end` that have not been read yet. */
  async load(partition: PartitionId, after: number, end: number): Promise<void> {
    const known = (this.ranges.get(partition) ?? []).filter((range) => range.end > after);
    const from = known.at(-1)?.end ?? after;
    if (from >= end) return;
    const { rows } = await this.database.run<{ first: number; last: number }>({
      text: `SELECT min(index)::float8 AS first, max(index)::float8 AS last FROM erasure__log
        WHERE incarnation = $1 AND partition = $2 AND index > $3 AND index <= $4
        HAVING count(*) > 0`,
      values: [this.incarnation, partition, from, end],
    });
    for (const { first, last } of rows) {
      const range = { after: asLogIndex(first - 1), end: asLogIndex(last) };
      known.push({ end: last, isErased: await findErasedRows(this.source, partition, range) });
    }
    this.ranges.set(partition, known);
  }

  /** Calls `load` for many partitions. One statement finds those that have erasures at all. */
  async loadAll(
    ranges: readonly { partition: PartitionId; after: number; end: number }[],
  ): Promise<void> {
    const { rows } = await this.database.run<{ partition: number }>({
      text: `SELECT partition FROM unnest($2::integer[], $3::bigint[]) AS n(partition, after)
        WHERE EXISTS (SELECT FROM erasure__log e
          WHERE e.incarnation = $1 AND e.partition = n.partition AND e.index > n.after)`,
      values: [
        this.incarnation,
        ranges.map((one) => one.partition),
        ranges.map((one) => one.after),
      ],
    });
    const erasing = new Set(rows.map(({ partition }) => partition));
    for (const { partition, after, end } of ranges)
      if (erasing.has(partition)) await this.load(partition, after, end);
  }

  covers(partition: PartitionId, row: Row): boolean {
    return this.ranges.get(partition)?.some(({ isErased }) => isErased(row)) ?? false;
  }
}
