import type { PartitionId } from '@metad/foundation';
import { HISTORY_START_EVENT_TYPE } from '@metad/kinds/queries';
import {
  indexesPerStatement,
  quoteIdentifier,
  type IndexSpan,
  type RangeChecksums,
  type RebuildRecordSource,
  type SqlDatabase,
  type SqlSession,
} from '@metad/projection';
import type { FormerLayout } from '@metad/state-machine';
import {
  findLayoutWithMissedErasure,
  hasFormerLayout,
  readTableOrigin,
  restoredIndex,
  type Lineage,
} from '../history/former-layouts.js';
import { CHANGED_AT } from '../history/history.projection.js';
import {
  DATA_WITHOUT_ORIGIN_SQL,
  HAS_ORIGIN_SQL,
  ORIGIN_COLUMNS,
} from '../history/stored-origin.js';

/**
 * The table that receives the history rows which would otherwise be dropped with a replaced table.
 * No kind or custom projection can have this name, because it contains two consecutive underscores.
 *
 * The table is created when it is first needed, and gains the columns of an origin with its first
 * row that has one. Retention trims the rows of another incarnation by their time, and those of a
 * former layout as soon as the horizon of any partition has passed them. A change of the layout
 * with `--drop-history` removes the rows from before its backup.
 */
export const RETAINED_HISTORY_TABLE = 'history__retained';

const rowsPerDelete = 10_000;

const KEY = 'incarnation, partition, valid_from_index, step, kind, namespace, record_id, type';

/** The columns that identify a change in every layout, together with its type. */
const CHANGE = 'valid_from, version, kind, namespace, record_id';

export interface RetainedHistoryDependencies extends Lineage {
  readonly database: SqlDatabase;
  readonly source: Pick<RebuildRecordSource, 'horizon' | 'refresh'>;
  partitions(): readonly PartitionId[];
}

/** The log from which rows came. */
interface RowOrigin {
  readonly incarnation: string;
  readonly partition: PartitionId;
}

/** Selects the rows of one origin up to a log index, and also those up to a time. */
interface Cutoff {
  readonly index: number;
  readonly at: number;
}

const NO_CUTOFF: Cutoff = { index: 0, at: 0 };

/** Returns the partitions to which the records of an origin may belong now. */
function partitionsOf(
  ports: RetainedHistoryDependencies,
  { incarnation, partition }: RowOrigin,
): readonly PartitionId[] {
  const all = ports.partitions();
  return all.includes(partition) && !hasFormerLayout(ports, incarnation) ? [partition] : all;
}

/** Returns the cutoff for the rows up to the point to which a former layout was restored. */
const cutoffAtEndOf = (layout: FormerLayout, { incarnation, partition }: RowOrigin): Cutoff =>
  incarnation === layout.incarnation
    ? { index: layout.lastIndexes[partition] ?? 0, at: 0 }
    : { index: 0, at: layout.restoredUntil };

/** Returns the cutoff for the rows that a horizon has passed. Other logs are compared by time. */
function cutoffAtHorizon(ports: RetainedHistoryDependencies, origin: RowOrigin): Cutoff {
  const { index, at } = latestOf(
    partitionsOf(ports, origin).map((one) => ports.source.horizon(one)),
  );
  if (origin.incarnation === ports.incarnation) return { index, at: 0 };
  // `--drop-history` sets the horizon to the time of the restore, but gives up only the history in the backup.
  const dropped = ports.formerLayouts.findLast(({ keepsHistory }) => !keepsHistory);
  return dropped && at <= dropped.at ? cutoffAtEndOf(dropped, origin) : { index: 0, at };
}

const latestOf = (cutoffs: readonly Cutoff[]): Cutoff => ({
  index: Math.max(0, ...cutoffs.map(({ index }) => index)),
  at: Math.max(0, ...cutoffs.map(({ at }) => at)),
});

const historyTableName = (version: number): string => quoteIdentifier(`history_v${version}`);

/**
 * Copies the rows of a replaced history table that the live table lacks into
 * `RETAINED_HISTORY_TABLE`, and returns the number of rows added. The replaced table can then be
 * dropped without losing the last copy of a change. Such rows predate the archive, or were written
 * after the time to which the cluster was restored. Rows up to the horizon are not copied. The copy
 * can be interrupted and repeated. `checksums` belong to the job that has built the live table.
 */
export async function retainHistoryRows(
  ports: RetainedHistoryDependencies,
  versions: { readonly replaced: number; readonly live: number },
  turn: () => Promise<void>,
  checksums?: RangeChecksums,
): Promise<number> {
  const { database, source } = ports;
  const [replaced, live] = [historyTableName(versions.replaced), historyTableName(versions.live)];
  if (!(await exists(database, replaced))) return 0;
  const table = await readTableOrigin(database, versions.replaced);
  const { incarnation } = table;
  const erasing = findLayoutWithMissedErasure(ports, table);
  const lacking = selectLackingRows(replaced, live);
  let count = 0;
  async function* findUnequal(): AsyncGenerator<IndexSpan> {
    const name = `history_v${versions.replaced}`;
    for await (const span of indexRangesOf(database, replaced))
      yield* checksums?.findUnequal(database, name, span, turn) ?? [span];
  }
  for await (const { partition, after, to } of findUnequal()) {
    await turn();
    const origin = { incarnation, partition };
    await source.refresh?.(partitionsOf(ports, origin));
    const { index, at } = latestOf([
      cutoffAtHorizon(ports, origin),
      { index: restoredIndex(ports, incarnation, partition), at: 0 },
      erasing ? cutoffAtEndOf(erasing, origin) : NO_CUTOFF,
    ]);
    const values = [partition, Math.max(after, index) + 1, to, at, HISTORY_START_EVENT_TYPE];
    const copy = async (session: SqlSession): Promise<number> => {
      if ((await session.run({ text: `${lacking} LIMIT 1`, values })).rows.length === 0) return 0;
      if (!(await exists(session, RETAINED_HISTORY_TABLE))) await createTable(session, live);
      const from = `FROM ${replaced} WHERE ctid = ANY(ARRAY(${lacking}))`;
      const cells = await listSharedCells(session, replaced);
      const withOrigin = `SELECT ${from} AND ${HAS_ORIGIN_SQL} LIMIT 1`;
      if ((await session.run({ text: withOrigin, values })).rows.length > 0) {
        await addOriginColumns(session);
        cells.set('data', DATA_WITHOUT_ORIGIN_SQL);
        for (const { name, sql } of ORIGIN_COLUMNS) cells.set(name, sql);
      }
      const columns = [...cells.keys()].map(quoteIdentifier).join(', ');
      const text = `INSERT INTO ${RETAINED_HISTORY_TABLE} (incarnation, ${columns})
        SELECT $6, ${[...cells.values()].join(', ')} ${from} ON CONFLICT DO NOTHING`;
      return (await session.run({ text, values: [...values, incarnation] })).count;
    };
    count += await database.transaction(copy, { durable: true });
  }
  return count;
}

/**
 * Returns the query for the tuple ids of the rows that the live table lacks, among those of partition
 * $1 with an index from $2 to $3 and a time after $4.
 *
 * Rows are looked up by time, because a restored cluster assigns the same positions to other changes,
 * and another layout has the same changes at other positions. They are matched by sorting, because a
 * join can take quadratic time. `OFFSET 0` keeps the planner from turning the lookups into a join. A
 * start row (type $5), which holds a record's state in a snapshot, is also covered by the change that
 * produced this state.
 */
function selectLackingRows(replaced: string, live: string): string {
  return `WITH examined AS MATERIALIZED (
      SELECT ctid AS tid, type, ${CHANGE} FROM ${replaced}
      WHERE partition = $1 AND valid_from_index BETWEEN $2 AND $3 AND valid_from > $4),
    simultaneous AS (
      SELECT NULL::tid, b.* FROM (SELECT DISTINCT ${CHANGED_AT} AS at FROM examined) times,
        LATERAL (SELECT type, ${CHANGE} FROM ${live} WHERE ${CHANGED_AT} = times.at OFFSET 0) b),
    compared AS (
      SELECT tid, type, array_agg(type) FILTER (WHERE tid IS NULL) OVER (PARTITION BY ${CHANGE}) AS live_types
      FROM (TABLE examined UNION ALL TABLE simultaneous) candidates)
    SELECT tid FROM compared WHERE live_types IS NULL OR type <> $5 AND type <> ALL(live_types)`;
}

/** Deletes the rows of `RETAINED_HISTORY_TABLE` that the horizon of a partition has passed. */
export async function trimRetainedHistory(
  ports: RetainedHistoryDependencies,
  partition: PartitionId,
): Promise<void> {
  await deleteRetainedRows(ports.database, (origin) =>
    partitionsOf(ports, origin).includes(partition) ? cutoffAtHorizon(ports, origin) : null,
  );
}

/** Deletes the retained rows up to the restore point of a former layout, and returns their number. */
export const endRetainedHistory = (database: SqlDatabase, layout: FormerLayout): Promise<number> =>
  deleteRetainedRows(database, (origin) => cutoffAtEndOf(layout, origin));

async function deleteRetainedRows(
  database: SqlDatabase,
  cutoffOf: (origin: RowOrigin) => Cutoff | null,
): Promise<number> {
  if (!(await exists(database, RETAINED_HISTORY_TABLE))) return 0;
  const { rows: origins } = await database.run<RowOrigin>({
    text: `SELECT DISTINCT incarnation, partition FROM ${RETAINED_HISTORY_TABLE}`,
  });
  const text = `DELETE FROM ${RETAINED_HISTORY_TABLE} WHERE ctid = ANY(ARRAY(
    SELECT ctid FROM ${RETAINED_HISTORY_TABLE} WHERE incarnation = $1 AND partition = $2
      AND (valid_from_index <= $3 OR valid_from <= $4) LIMIT ${rowsPerDelete}))`;
  let count = 0;
  for (const origin of origins) {
    const cutoff = cutoffOf(origin);
    if (cutoff === null) continue;
    const values = [origin.incarnation, origin.partition, cutoff.index, cutoff.at];
    for (let deleted = rowsPerDelete; deleted === rowsPerDelete; count += deleted)
      deleted = (await database.run({ text, values })).count;
  }
  return count;
}

/** Yields ranges of log indexes that together cover all rows of a history table, in key order. */
async function* indexRangesOf(database: SqlDatabase, table: string): AsyncGenerator<IndexSpan> {
  const text = `SELECT partition, valid_from_index::float8 AS first FROM ${table}
    WHERE (partition, valid_from_index) > ($1, $2) ORDER BY partition, valid_from_index LIMIT 1`;
  for (let values = [-1, 0]; ;) {
    const { rows } = await database.run<{ partition: PartitionId; first: number }>({
      text,
      values,
    });
    if (rows[0] === undefined) return;
    const { partition, first } = rows[0];
    const last = first + indexesPerStatement - 1;
    yield { partition, after: first - 1, to: last };
    values = [partition, last];
  }
}

async function exists(session: SqlSession, table: string): Promise<boolean> {
  const text = 'SELECT WHERE to_regclass($1) IS NOT NULL';
  return (await session.run({ text, values: [table] })).rows.length > 0;
}

async function createTable(session: SqlSession, like: string): Promise<void> {
  await session.run({
    text: `CREATE TABLE ${RETAINED_HISTORY_TABLE}
      (incarnation text NOT NULL, LIKE ${like} INCLUDING COMMENTS, PRIMARY KEY (${KEY}))`,
  });
  await session.run({
    text: `COMMENT ON TABLE ${RETAINED_HISTORY_TABLE} IS
      'Rows of replaced history tables that the rebuilt table lacked. Only retention and erasure delete them.'`,
  });
}

/** Users read the table itself, so it has the origin in columns, as the views do. */
async function addOriginColumns(session: SqlSession): Promise<void> {
  const { rows } = await session.run({
    text: 'SELECT FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = ANY($2)',
    values: [RETAINED_HISTORY_TABLE, ORIGIN_COLUMNS.map(({ name }) => name)],
  });
  // Even an ALTER TABLE that changes nothing waits for the table's readers.
  if (rows.length === ORIGIN_COLUMNS.length) return;
  const additions = ORIGIN_COLUMNS.map(({ name, type }) => `ADD IF NOT EXISTS ${name} ${type}`);
  await session.run({ text: `ALTER TABLE ${RETAINED_HISTORY_TABLE} ${additions.join(', ')}` });
}

/**
 * Returns the SQL expression for each column that `RETAINED_HISTORY_TABLE` shares with a history table,
 * by its name. Another release may have built either table.
 */
async function listSharedCells(session: SqlSession, table: string): Promise<Map<string, string>> {
  const { rows } = await session.run<{ readonly name: string }>({
    text: `SELECT attname AS name FROM pg_attribute
      WHERE attrelid IN (to_regclass($1), to_regclass($2)) AND attnum > 0 AND NOT attisdropped
      GROUP BY attname HAVING count(*) = 2`,
    values: [table, RETAINED_HISTORY_TABLE],
  });
  return new Map(rows.map(({ name }) => [name, quoteIdentifier(name)]));
}
