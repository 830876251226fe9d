import { formatLogPosition, incarnationChangedError, MetadError } from '@metad/contract';
import { parseJson, type PartitionId } from '@metad/foundation';
import type { CursorOrigin, HistoryScope, SqlRow } from '@metad/kinds/queries';
import { horizonDetails, type RetentionHorizon } from '@metad/reads';
import type { QueryRowsWithPartitionCheckpoints } from '../projection/projection-table-reader.js';
import type { ReadBarrier, ProjectionTables } from './query-ports.js';

interface PartitionHorizon extends RetentionHorizon {
  readonly partition: PartitionId;
}

const HORIZONS = '@horizons';
const FOUND = '@found';

/** Wraps a query so that its first row also holds the horizons, even if the query finds no rows. */
const withHorizons = (text: string): string =>
  `SELECT CASE WHEN row_number() OVER () = 1 THEN h.horizons END AS "${HORIZONS}", found.*
    FROM (SELECT json_agg(json_build_object('partition', partition, 'index', index,
        'at', round(extract(epoch FROM at) * 1000)))::text AS horizons FROM history__horizon) h
    LEFT JOIN (SELECT true AS "${FOUND}", rows.* FROM (${text}) rows) found ON true`;

/**
 * Runs the statements of one request for history, and rejects the request if it reaches behind a
 * retention horizon. Each statement reads the horizons together with its rows, so no trim or switch
 * of tables can come between the check and the read.
 */
export class HistoryReader implements Pick<ProjectionTables, 'select'> {
  /** The horizons of the request's partitions at the last statement, the latest in time first. */
  private horizons: readonly PartitionHorizon[] = [];

  constructor(
    private readonly tables: Pick<ProjectionTables, 'select'>,
    private readonly scope: HistoryScope,
    private readonly partitions: readonly PartitionId[],
    private readonly logs: Pick<ReadBarrier, 'incarnation' | 'sharesEntry'>,
  ) {}

  /** Returns a reader for the same request that runs its statements on `tables`. */
  using(tables: Pick<ProjectionTables, 'select'>): HistoryReader {
    return new HistoryReader(tables, this.scope, this.partitions, this.logs);
  }

  async select(
    projection: string,
    text: string,
    values: readonly unknown[],
  ): Promise<QueryRowsWithPartitionCheckpoints> {
    const { rows, ...state } = await this.tables.select(projection, withHorizons(text), values);
    const all = parseJson((rows[0]?.[HORIZONS] ?? '[]') as string) as PartitionHorizon[];
    this.horizons = all
      .filter(({ partition }) => this.partitions.includes(partition))
      .sort((a, b) => b.at - a.at);
    for (const moment of this.scope.moments) {
      const passed = this.horizons.find(({ partition, index, at: time }) =>
        moment.partition === null
          ? moment.at < time
          : moment.partition === partition && moment.at < index,
      );
      if (passed) throw this.compacted(passed, 'ask for that time or a later one');
    }
    return { rows: rows[0]?.[FOUND] === null ? [] : rows, ...state };
  }

  /**
   * Returns the incarnation and the horizon under which the last statement read a row. The result is
   * empty unless the row is a change of a record, because other rows are not ordered by the logs.
   */
  originOf(row: SqlRow): CursorOrigin {
    if (row['valid_from_index'] === undefined) return {};
    return { horizon: this.find(row)?.index, incarnation: this.logs.incarnation() };
  }

  /**
   * Throws INCARNATION_CHANGED unless the current logs have the entry of a cursor's row at the same
   * position. A restore may have dropped that entry, and a change of the layout moves all entries.
   */
  requireSameLog(row: SqlRow, { incarnation }: CursorOrigin): void {
    const current = this.logs.incarnation();
    if (incarnation === undefined || incarnation === current) return;
    const entry = { partition: Number(row['partition']), index: Number(row['valid_from_index']) };
    if (this.logs.sharesEntry(incarnation, entry)) return;
    throw incarnationChangedError(
      'the cursor is from before a restore or a change of the layout; start again from the first page',
      current,
      this.partitions[0] ?? 0,
    );
  }

  /**
   * Throws POSITION_COMPACTED if a trim has passed the last row that a list has returned, because
   * the next rows would leave a gap. `horizon` is the horizon under which that row was read.
   */
  requireNoGapAfter(row: SqlRow, { horizon = 0 }: CursorOrigin): void {
    const now = this.find(row);
    if (now === undefined || now.index <= horizon || Number(row['valid_from_index']) > now.index)
      return;
    throw this.compacted(now, 'start again from the first page');
  }

  private find(row: SqlRow): PartitionHorizon | undefined {
    return this.horizons.find(({ partition }) => partition === Number(row['partition']));
  }

  private compacted(horizon: PartitionHorizon, advice: string): MetadError {
    const { partition, index } = horizon;
    const details = horizonDetails(horizon);
    const available = formatLogPosition(this.logs.incarnation(), partition, index);
    const message = `the history before ${details.at} (position ${available}) has been removed; ${advice}`;
    return new MetadError('POSITION_COMPACTED', message, {
      partition,
      available,
      horizon: details,
    });
  }
}
