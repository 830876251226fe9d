import { Inject, Injectable } from '@nestjs/common';
import { formatIsoTime, type ErasureScope } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import { HISTORY_START_EVENT_TYPE } from '@metad/kinds/queries';
import type { Logger } from '../../common/logger.js';
import { LOGGER } from '../../common/tokens.js';
import { ProjectionTableReader } from '../../projection/projection-table-reader.js';

/** Time for which a count waits until the history table has caught up with the log. */
const catchUpMs = 1_000;

const TOTALS = `SELECT c.partition, count(*) AS total,
    extract(epoch FROM min(c.changed_at)) * 1000 AS oldest,
    extract(epoch FROM max(c.changed_at)) * 1000 AS newest
  FROM change c`;

/** The number of some history rows of one partition, and the times of the oldest and the newest. */
export interface HistoryRows {
  readonly historyRows: number | null;
  readonly from: string | null;
  readonly to: string | null;
}

/** The partitions that have matching history rows. Null if the rows could not be counted. */
export type HistoryRowsByPartition = ReadonlyMap<number, HistoryRows> | null;

export const historyRowsOf = (counted: HistoryRowsByPartition, partition: number): HistoryRows =>
  counted?.get(partition) ?? { historyRows: counted === null ? null : 0, from: null, to: null };

/**
 * Counts the history rows that a trim or an erasure will remove. Both operations must also work
 * while the database is unreachable, so a failed count is reported as unknown.
 */
@Injectable()
export class HistoryRowCounter {
  constructor(
    @Inject(ProjectionTableReader) private readonly tables: ProjectionTableReader | null,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  /** Counts the changes up to the given log index of each partition. */
  upTo(indexes: ReadonlyMap<PartitionId, LogIndex>): Promise<HistoryRowsByPartition> {
    const filter = `JOIN unnest($1::integer[], $2::bigint[]) AS h(partition, last)
      ON c.partition = h.partition AND c.index <= h.last WHERE c.type <> $3`;
    const values = [[...indexes.keys()], [...indexes.values()], HISTORY_START_EVENT_TYPE];
    return this.count(filter, values, indexes);
  }

  /** Counts the rows of a record or a namespace, once the table has reached the given indexes. */
  inScope(
    { namespace, kind, key }: ErasureScope,
    indexes: ReadonlyMap<PartitionId, LogIndex>,
  ): Promise<HistoryRowsByPartition> {
    if (kind === undefined) return this.count('WHERE c.namespace = $1', [namespace], indexes);
    const filter = 'WHERE c.namespace = $1 AND c.kind = $2 AND c.record_id = $3';
    return this.count(filter, [namespace, kind, key], indexes);
  }

  private async count(
    filter: string,
    values: readonly unknown[],
    indexes: ReadonlyMap<PartitionId, LogIndex>,
  ): Promise<HistoryRowsByPartition> {
    const { tables } = this;
    if (tables === null) return null;
    try {
      await Promise.all(
        [...indexes].map(([partition, index]) =>
          tables.awaitAbsorbed('history', partition, index, catchUpMs),
        ),
      );
      const text = `${TOTALS} ${filter} GROUP BY c.partition`;
      const { rows } = await tables.select('history', text, values);
      return new Map(
        rows.map(({ partition, total, oldest, newest }) => [
          Number(partition),
          { historyRows: Number(total), from: timeOf(oldest), to: timeOf(newest) },
        ]),
      );
    } catch (error) {
      this.logger.warn({ err: error }, 'failed to count the history rows that will be removed');
      return null;
    }
  }
}

const timeOf = (milliseconds: unknown): string => formatIsoTime(Math.round(Number(milliseconds)));
