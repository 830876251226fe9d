/**
 * SQL for the records that await reconciliation or cleanup, and for the time since which they wait.
 *
 * A cleanup waits since `deletingAt`, and a record that was never reconciled since its creation.
 * Any other record waits since the first generation after its `observedGeneration`. Only the
 * history has that time, because status writes and later generations also change `updatedAt`. If
 * the history does not show that change, the result is the earliest time at which the record is
 * known to have waited, marked `orEarlier`.
 */
import { columnNameForField, type AwaitedWork, type KindDeclaration } from '../../index.js';
import type { BindSqlParameter, QueryResultItem, SortField, SqlRow } from '../query-definition.js';
import { databaseTimeToIsoString } from '../record-columns.js';

/** Maximum number of records whose history one statement searches. */
const searchedRecordsMax = 1_000;
/** Maximum number of changes that are searched for each record, starting with the newest. */
const searchedChangesMax = 200;

/** The columns that `waitingRowsSql` adds. No field's column begins with an underscore. */
export const WAITING_COLUMNS = '_since, _is_exact';

export const LONGEST_WAIT_FIRST: SortField = {
  path: 'waiting.since',
  column: '_since',
  type: 'time',
  isDescending: false,
  mayBeMissing: false,
};

/** The SQL form of `awaitedWorkOf`. */
export function awaitsSqlCondition({ finalizers }: KindDeclaration, work: AwaitedWork): string {
  if (work === 'cleanup') return 'deleting_at IS NOT NULL';
  const isBehind = 'observed_generation IS DISTINCT FROM generation';
  return finalizers === undefined ? isBehind : `${isBehind} AND deleting_at IS NULL`;
}

export const waitNeedsHistory = ({ history }: KindDeclaration, work: AwaitedWork): boolean =>
  work === 'reconciliation' && history !== false;

/** Returns a `FROM` item that adds `WAITING_COLUMNS` to `rows`, a view with its `WHERE` clause. */
export function waitingRowsSql(
  kind: KindDeclaration,
  work: AwaitedWork,
  rows: string,
  bind: BindSqlParameter,
): string {
  if (work === 'cleanup') {
    return `(SELECT *, deleting_at AS _since, true AS _is_exact FROM ${rows}) w`;
  }
  const isNew = 'observed_generation IS NULL';
  const known = `CASE WHEN ${isNew} THEN created_at ELSE updated_at END`;
  if (!waitNeedsHistory(kind, work)) {
    return `(SELECT *, ${known} AS _since, ${isNew} AS _is_exact FROM ${rows}) w`;
  }
  const key = kind.key.map((field) => `r."${columnNameForField(field)}"`).join(', ');
  // The search goes back through a record's changes and stops where the wait began.
  return `(SELECT r.*, coalesce(h._at, ${known}) AS _since,
      coalesce(h._is_start, ${isNew}) AS _is_exact
    FROM (SELECT *, row_number() OVER (ORDER BY ${isNew}, updated_at, namespace, ${key}) AS _place
      FROM (SELECT * FROM ${rows}) r) r
    LEFT JOIN LATERAL (
      SELECT c.changed_at AS _at, c.generation AS _generation,
        c.previous <= r.observed_generation AND c.version = c.generation AS _is_start
      FROM (SELECT *, lead(generation) OVER (ORDER BY index DESC, step DESC) AS previous
        FROM (SELECT index, step, changed_at, version, ${GENERATION} AS generation FROM change
          WHERE r.observed_generation IS NOT NULL AND r._place <= ${searchedRecordsMax}
            AND kind = ${bind(kind.kind)} AND namespace = r.namespace
            AND record_id = concat_ws('/', ${key}) AND index <= r.index
          ORDER BY index DESC, step DESC LIMIT ${searchedChangesMax}) c) c
      WHERE c.previous IS NULL OR c.previous <= r.observed_generation
      ORDER BY index DESC, step DESC LIMIT 1) h ON h._generation > r.observed_generation) w`;
}

/** The generation in a history row. An earlier declaration may have used the name for any type. */
const GENERATION = `substring(record ->> 'generation' FROM '^[0-9]+$')::numeric`;

export const waitingTimeOf = (row: SqlRow): QueryResultItem => ({
  since: databaseTimeToIsoString(row['_since']),
  ...(row['_is_exact'] !== true && { orEarlier: true }),
});
