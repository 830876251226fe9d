import { asPartitionId, type PartitionId } from '@metad/foundation';
import { HISTORY_START_EVENT_TYPE } from '@metad/kinds/queries';
import {
  quoteIdentifier,
  type RebuildRecordSource,
  type SqlDatabase,
  type SqlSession,
} from '@metad/projection';

/**
 * The table that receives the history rows which would otherwise be dropped with a replaced table.
 * No kind or custom projection can have this name, because it contains two consecutive underscores.
 */
export const RETAINED_HISTORY_TABLE = 'history__retained';

/** Number of log indexes that one statement examines, so that it ends within its timeout. */
export const indexesPerStatement = 20_000;

const rowsPerDelete = 10_000;

const KEY = 'incarnation, partition, valid_from_index, step, kind, namespace, record_id, type';

interface RetainedHistoryDependencies {
  readonly database: SqlDatabase;
  readonly source: Pick<RebuildRecordSource, 'horizon' | 'refresh'>;
  readonly incarnation: string;
  partitions(): readonly PartitionId[];
}

/** The history of higher partitions has ended with the restore that removed them. */
const lastPartitionOf = (ports: RetainedHistoryDependencies): number =>
  ports.partitions().at(-1) ?? Infinity;

/**
 * Returns the SQL condition for rows that the horizon has passed, given SQL expressions for its
 * parts. Another incarnation has its own log indexes, so its rows are compared by time.
 */
const isBehindHorizon = (isOwnLog: string, index: string, at: string): string =>
  `CASE WHEN ${isOwnLog} THEN valid_from_index <= ${index} ELSE valid_from <= ${at} END`;

const historyTableName = (version: number): string => quoteIdentifier(`history_v${version}`);

/**
 * Copies the rows of a replaced history table that the live table lacks into
 * `RETAINED_HISTORY_TABLE`, and returns the number of rows added. The replaced table can then be
 * dropped without losing the last copy of a change. Such rows predate the archive, or were written
 * after the time to which the cluster was restored. The copy can be interrupted and repeated.
 *
 * Rows are compared by version and time as well as by key, because a restored cluster assigns the
 * same log indexes to other changes. A start row, which holds a record's state in a snapshot, is
 * also covered by the change that produced this state. Rows up to the horizon are not copied.
 */
export async function retainHistoryRows(
  ports: RetainedHistoryDependencies,
  versions: { readonly replaced: number; readonly live: number },
  turn: () => Promise<void>,
): Promise<number> {
  const { database, source, incarnation } = ports;
  const [replaced, live] = [historyTableName(versions.replaced), historyTableName(versions.live)];
  if (!(await exists(database, replaced))) return 0;
  const inRange = (table: string): string =>
    `${table}.partition = $1 AND ${table}.valid_from_index BETWEEN $2 AND $3`;
  const builder = `(SELECT coalesce(min(incarnation), '') FROM projection_checkpoint
    WHERE projection = 'history' AND version = $5)`;
  const lacking = `SELECT a.* FROM ${replaced} a WHERE ${inRange('a')}
    AND NOT ${isBehindHorizon(`${builder} = $6`, '$7', '$8')}
    AND NOT EXISTS (SELECT FROM ${live} b WHERE ${inRange('b')}
      AND (b.valid_from_index, b.kind, b.namespace, b.record_id, b.version)
        = (a.valid_from_index, a.kind, a.namespace, a.record_id, a.version)
      AND (a.type = $4 OR (b.step, b.type, b.valid_from) = (a.step, a.type, a.valid_from)))`;
  let count = 0;
  for await (const range of indexRangesOf(database, replaced)) {
    await turn();
    const partition = asPartitionId(range[0]);
    if (partition > lastPartitionOf(ports)) break;
    await source.refresh?.([partition]);
    const { index, at } = source.horizon(partition);
    const values = [...range, HISTORY_START_EVENT_TYPE, versions.replaced, incarnation, index, at];
    const copy = async (session: SqlSession): Promise<number> => {
      if ((await session.run({ text: `${lacking} LIMIT 1`, values })).rows.length === 0) return 0;
      if (!(await exists(session, RETAINED_HISTORY_TABLE))) await createTable(session, live);
      const columns = await sharedColumns(session, replaced, RETAINED_HISTORY_TABLE);
      const text = `INSERT INTO ${RETAINED_HISTORY_TABLE} (incarnation, ${columns})
        SELECT ${builder}, ${columns} FROM (${lacking}) lacking ON CONFLICT DO NOTHING`;
      return (await session.run({ text, values })).count;
    };
    count += await database.transaction(copy, { durable: true });
  }
  return count;
}

/** Deletes a partition's rows of `RETAINED_HISTORY_TABLE` that the horizon has passed, and those of removed partitions. */
export async function trimRetainedHistory(
  ports: RetainedHistoryDependencies,
  partition: PartitionId,
): Promise<void> {
  const { database, source, incarnation } = ports;
  if (!(await exists(database, RETAINED_HISTORY_TABLE))) return;
  const { index, at } = source.horizon(partition);
  const text = `DELETE FROM ${RETAINED_HISTORY_TABLE} WHERE ctid = ANY(ARRAY(
    SELECT ctid FROM ${RETAINED_HISTORY_TABLE}
    WHERE partition = $1 AND ${isBehindHorizon('incarnation = $2', '$3', '$4')}
      OR partition > $5 LIMIT ${rowsPerDelete}))`;
  const values = [partition, incarnation, index, at, lastPartitionOf(ports)];
  let deleted: number;
  do deleted = (await database.run({ text, values })).count;
  while (deleted === rowsPerDelete);
}

type IndexRange = readonly [partition: number, first: number, last: number];

/** Yields ranges of log indexes that together cover all rows of a history table, in key order. */
async function* indexRangesOf(database: SqlDatabase, table: string): AsyncGenerator<IndexRange> {
  const text = `SELECT partition, valid_from_index::float8 AS first FROM ${table}
    WHERE (partition, valid_from_index) > ($1, $2) ORDER BY partition, valid_from_index LIMIT 1`;
  for (let values = [-1, 0]; ;) {
    const { rows } = await database.run<{ partition: number; first: number }>({ text, values });
    if (rows[0] === undefined) return;
    const { partition, first } = rows[0];
    const last = first + indexesPerStatement - 1;
    yield [partition, first, last];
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

/** Returns the list of the columns that both tables have. Another release may have built one. */
async function sharedColumns(session: SqlSession, one: string, other: string): Promise<string> {
  const { rows } = await session.run<{ readonly name: string }>({
    text: `SELECT attname AS name FROM pg_attribute
      WHERE attrelid IN (to_regclass($1), to_regclass($2)) AND attnum > 0 AND NOT attisdropped
      GROUP BY attname HAVING count(*) = 2`,
    values: [one, other],
  });
  return rows.map(({ name }) => quoteIdentifier(name)).join(', ');
}
