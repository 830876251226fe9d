import {
  asLogIndex,
  asLogTime,
  asPartitionId,
  asRaftTerm,
  type PartitionId,
} from '@metad/foundation';
import {
  ProjectionCursor,
  DatabaseWentBack,
  FencedError,
  type CheckpointUpdate,
} from './checkpoint.js';
import { isCompiledInProjection } from '../handler/projection-handler.js';
import {
  JOIN_VERSION_KEYS,
  versionKeyValues,
  type ProjectionStopReason,
  type ProjectionVersion,
} from '../processor/projection-version.js';
import { RowDigest } from '../table/row-digest.js';
import type { SqlSession } from '../postgres/sql-database.js';

/**
 * Builds the UPDATE statement that advances projection checkpoints. `rows` is an additional SQL
 * condition, in which the checkpoint table has the alias `c`.
 */
const moveWhere = (rows: string): string => `UPDATE projection_checkpoint c
  SET index = n.index, term = n.term, log_time = n.log_time, digest = n.digest,
      row_count = n.row_count, is_whole = coalesce(n.is_whole, c.is_whole),
      updated_at = clock_timestamp()
  FROM unnest($2::text[], $3::integer[], $4::integer[], $5::bigint[], $6::bigint[], $7::bigint[],
              $8::bigint[], $9::bigint[], $10::text[], $11::bigint[], $12::text[], $13::boolean[])
    AS n(projection, version, partition, from_index, from_term, index, term, log_time, digest,
         row_count, from_digest, is_whole)
  WHERE c.projection = n.projection AND c.version = n.version AND c.partition = n.partition
    AND c.index = n.from_index AND c.term = n.from_term AND c.incarnation = $1
    AND c.digest = n.from_digest ${rows}`;

const MOVE = { name: 'move checkpoints beside', text: moveWhere('') };
/**
 * An UPDATE statement that advances a projection's checkpoints, but only if their tables are still
 * the ones that serve queries. Another node may have switched to rebuilt tables in the meantime.
 */
const MOVE_IF_LIVE = {
  name: 'move checkpoints',
  text: moveWhere(`AND EXISTS (SELECT FROM projection_version v
    WHERE v.projection = c.projection AND v.version = c.version AND v.state = 'live')`),
};

/** Locks checkpoints in the same order for every writer, so that writers cannot deadlock. */
const LOCK = `SELECT FROM projection_checkpoint c
  JOIN unnest($1::text[], $2::integer[], $3::integer[]) AS n(projection, version, partition)
  USING (projection, version, partition)
  ORDER BY projection, version, partition FOR UPDATE OF c`;

/**
 * Blocks writes to a projection's live tables (those that serve queries) until the transaction
 * ends, by locking the checkpoint rows. A blocked writer later checks whether the tables were
 * replaced while it waited. Returns the version number of the live tables, or null if there are
 * none.
 */
export async function blockLiveTableWriters(
  session: SqlSession,
  projection: string,
): Promise<number | null> {
  const { rows } = await session.run<{ readonly version: number }>({
    text: `SELECT version
      FROM projection_checkpoint c JOIN projection_version v USING (projection, version)
      WHERE projection = $1 AND v.state = 'live' ORDER BY partition FOR UPDATE OF c`,
    values: [projection],
  });
  return rows[0]?.version ?? null;
}

/**
 * Locks the checkpoint rows that a write batch will update. Waits if another node holds a lock on
 * any of those rows.
 */
export async function lockCheckpoints(
  session: SqlSession,
  moves: readonly CheckpointUpdate[],
): Promise<void> {
  const values = [
    moves.map((m) => m.cursor.projection),
    moves.map((m) => m.cursor.version),
    moves.map((m) => m.cursor.partition),
  ];
  await session.run({ name: 'lock checkpoints', text: LOCK, values });
}

/**
 * Advances the checkpoints of a write batch by compare-and-set. A stored checkpoint must still have
 * the expected log index, term, cluster incarnation id and row digest (checksum). The digest is
 * compared because erasing or trimming history changes the rows without changing the log index.
 *
 * Call this function first in the transaction. If two nodes write at once, the slower node then
 * waits here and detects the conflict before it writes any rows.
 *
 * Rejects with `FencedError` if a comparison fails. The caller must then roll back.
 */
export async function compareAndSetCheckpoints(
  session: SqlSession,
  incarnation: string,
  moves: readonly CheckpointUpdate[],
  isShared = false,
): Promise<void> {
  const values = [
    incarnation,
    moves.map((m) => m.cursor.projection),
    moves.map((m) => m.cursor.version),
    moves.map((m) => m.cursor.partition),
    moves.map((m) => m.from.index),
    moves.map((m) => m.from.term),
    moves.map((m) => m.to.index),
    moves.map((m) => m.to.term),
    moves.map((m) => m.to.time),
    moves.map((m) => m.to.digest.toString()),
    moves.map((m) => m.to.digest.rows),
    moves.map((m) => m.from.digest.toString()),
    moves.map((m) => m.isWhole ?? null),
  ];
  const statement = { ...(isShared ? MOVE_IF_LIVE : MOVE), values };
  const { count } = await session.run(statement);
  if (count === moves.length) return;
  throw new FencedError(
    `the batch was not written because the stored checkpoints have changed: only ${count} of ${moves.length} were at the expected log index`,
  );
}

/**
 * The state of a projection's live tables as this node last saw it: the version number of the
 * tables, and how many log entries have been applied to them.
 */
export interface LastSeenLiveTableState {
  readonly projection: string;
  readonly version: number;
  /**
   * The sum of the projection's checkpointed log indexes over all partitions. This sum never
   * decreases, so a smaller sum in the database means that the database has lost writes.
   */
  readonly indexes: number;
}

interface LiveTableState extends LastSeenLiveTableState {
  readonly isWhole: boolean;
}

/** Reads the state of every projection's live tables in one statement. */
export async function readLiveTableStates(session: SqlSession): Promise<readonly LiveTableState[]> {
  const { rows } = await session.run<LiveTableState>({
    text: `SELECT v.projection, v.version, coalesce(sum(c.index), 0)::float8 AS indexes,
        coalesce(bool_and(c.is_whole OR c.index = 0), true) AS "isWhole"
      FROM projection_version v LEFT JOIN projection_checkpoint c USING (projection, version)
      WHERE v.state = 'live' GROUP BY v.projection, v.version`,
  });
  return rows;
}

/**
 * Updates `isWhole` of each version. Stops a version that another node has replaced, because every
 * batch with its rows would fail. Returns true if such a version has become live again, in which
 * case the caller must load its cursors.
 */
export function followLiveTableStates(
  rows: readonly LiveTableState[],
  versions: readonly ProjectionVersion[],
): boolean {
  let isRestored = false;
  for (const version of versions) {
    const live = rows.find(({ projection }) => projection === version.name);
    if (live?.version === version.version) {
      version.isWhole = live.isWhole;
      if (version.fault !== REPLACED) continue;
      version.fault = null;
      isRestored = true;
    } else if (live) version.fault ??= REPLACED;
  }
  return isRestored;
}

/**
 * Stops the versions of applied kinds that have no live tables, and returns their names. A node
 * that learns of a kind's removal earlier drops those tables, which is no loss of commits. If the kind
 * still exists, the fault causes a rebuild.
 */
export function stopDroppedVersions(
  rows: readonly LiveTableState[],
  versions: readonly ProjectionVersion[],
): readonly string[] {
  const dropped = versions.filter(
    ({ name, definition }) =>
      !isCompiledInProjection(definition) && !rows.some(({ projection }) => projection === name),
  );
  for (const version of dropped) version.fault = DROPPED;
  return dropped.map(({ name }) => name);
}

/**
 * Checks that the database still holds everything that this node wrote. Throws `DatabaseWentBack`
 * if a projection's stored checkpoints are lower than this node remembers, or if the projection has
 * no live tables. Higher checkpoints or a different table version are not errors, because other
 * nodes also write. The caller leaves out the projections that `stopDroppedVersions` has stopped.
 */
export function checkForLostCommits(
  rows: readonly LiveTableState[],
  remembered: readonly LastSeenLiveTableState[],
): void {
  for (const { projection, version, indexes } of remembered) {
    const found = rows.find((row) => row.projection === projection);
    if (!found) {
      throw new DatabaseWentBack(
        `projection ${projection} has no active tables, although this node was using version ${version} of its tables`,
      );
    }
    if (found.version !== version || found.indexes >= indexes) continue;
    const held = `the tables of projection ${projection} reflect ${found.indexes} log entries`;
    throw new DatabaseWentBack(`${held}, but ${indexes} had already been applied`);
  }
}

interface CheckpointRow {
  readonly projection: string;
  readonly partition: number;
  readonly index: string;
  readonly term: string;
  readonly log_time: string;
  readonly digest: string;
  readonly row_count: string;
  readonly incarnation: string;
}

const COLUMNS = 'projection, partition, index, term, log_time, digest, row_count, incarnation';

/**
 * Loads the checkpoints of table versions, at most one per projection, from the database into memory.
 * Creates a checkpoint at index 0 for each partition that has none.
 *
 * Returns the cluster incarnation ids that are stored in each version's checkpoints. The id changes
 * when the cluster is restored, so the caller can detect rows that came from a different log.
 */
export async function loadProjectionCursors(
  session: SqlSession,
  versions: readonly ProjectionVersion[],
  partitions: readonly number[],
  incarnation: string,
): Promise<ReadonlyMap<ProjectionVersion, ReadonlySet<string>>> {
  const keys = versionKeyValues(versions);
  const wanted = partitions.length > 0;
  // Every node inserts in the same order, so that two nodes cannot deadlock. ON CONFLICT alone
  // would wait for a node that is dropping the version, and then create its checkpoints again.
  if (wanted)
    await session.run({
      text: `INSERT INTO projection_checkpoint (projection, version, partition, incarnation, digest)
      SELECT projection, version, p, $4, $5
      FROM projection_version ${JOIN_VERSION_KEYS} CROSS JOIN unnest($3::integer[]) p
      WHERE (projection, version, p) NOT IN
        (SELECT projection, version, partition FROM projection_checkpoint)
      ORDER BY projection, version, p ON CONFLICT DO NOTHING`,
      values: [...keys, partitions, incarnation, new RowDigest().toString()],
    });
  const { rows } = await session.run<CheckpointRow>({
    text: `SELECT ${COLUMNS} FROM projection_checkpoint ${JOIN_VERSION_KEYS} ORDER BY partition`,
    values: keys,
  });
  const incarnations = new Map<ProjectionVersion, ReadonlySet<string>>();
  for (const version of versions) {
    const own = rows.filter(({ projection }) => projection === version.name);
    version.cursors.clear();
    for (const row of own) setCursor(version, row);
    if (wanted && own.length === 0) version.fault ??= REPLACED;
    incarnations.set(version, new Set(own.map((row) => row.incarnation)));
  }
  return incarnations;
}

/**
 * Reloads the in-memory checkpoints of the given projections and partitions from the database, in
 * one statement. `isWanted` is called after the statement returns, and a partition is skipped if it
 * returns false.
 */
export async function reloadProjectionCursors(
  session: SqlSession,
  versions: readonly ProjectionVersion[],
  partitions: readonly PartitionId[],
  isWanted: (partition: PartitionId) => boolean = () => true,
): Promise<void> {
  const { rows } = await session.run<CheckpointRow>({
    name: 'read cursors',
    text: `SELECT ${COLUMNS} FROM projection_checkpoint ${JOIN_VERSION_KEYS}
      WHERE partition = ANY($3::integer[])`,
    values: [...versionKeyValues(versions), partitions],
  });
  for (const row of rows) {
    const version = versions.find(({ name }) => name === row.projection);
    if (version && isWanted(asPartitionId(row.partition))) setCursor(version, row);
  }
  for (const version of versions) {
    if (rows.some((row) => row.projection === version.name)) continue;
    if (version.cursors.size === 0) continue;
    // The checkpoint rows were deleted from the database, so discard their in-memory copies.
    version.cursors.clear();
    throw new FencedError(`the checkpoints of projection ${version.name} have been deleted`);
  }
}

/**
 * The error state of a projection after another node has replaced its tables with a new version.
 * This node stops writing the projection until it has opened the new tables. List queries are not
 * affected, because they already read the new tables.
 */
export const REPLACED: ProjectionStopReason = {
  kind: 'ahead',
  reason: 'another node has activated a different version of the tables',
};

const DROPPED: ProjectionStopReason = { kind: 'missing', reason: 'the tables have been dropped' };

function setCursor(version: ProjectionVersion, row: CheckpointRow): void {
  const digest = digestOf(row);
  if (!digest) version.fault ??= OUTDATED;
  const cursor = cursorOf(version, row, digest ?? new RowDigest());
  version.cursors.set(cursor.partition, cursor);
}

const OUTDATED: ProjectionStopReason = {
  kind: 'outdated',
  reason:
    'the row digests were computed by a different release of metad; the tables need a rebuild',
};

/**
 * Parses the digest (checksum of the rows) that is stored in a checkpoint. Returns null if the
 * digest was computed by a different version of the digest algorithm. A checkpoint at index 0 with
 * no rows always gets the digest of an empty table.
 */
function digestOf({ digest, index, row_count: rows }: CheckpointRow): RowDigest | null {
  if (Number(index) === 0 && Number(rows) === 0) return new RowDigest();
  return RowDigest.parse(digest, Number(rows));
}

const cursorOf = (
  { name: projection, version }: ProjectionVersion,
  row: CheckpointRow,
  digest: RowDigest,
): ProjectionCursor =>
  new ProjectionCursor(
    { projection, version, partition: asPartitionId(row.partition) },
    {
      index: asLogIndex(Number(row.index)),
      term: asRaftTerm(Number(row.term)),
      time: asLogTime(Number(row.log_time)),
      digest,
    },
  );
