import { logIndex, logTime, partitionId, term, type PartitionId } from '@metad/foundation';
import {
  ProjectionCursor,
  DatabaseWentBack,
  FencedError,
  type CheckpointUpdate,
} from './checkpoint.js';
import type { ProjectionFault, ProjectionVersion } from '../processor/projection-version.js';
import { RowDigest } from '../table/row-digest.js';
import type { SqlSession } from '../postgres/sql-database.js';

/** Builds the UPDATE that moves checkpoints. `rows` is an extra condition on checkpoint `c`. */
const moveWhere = (rows: string): string => `UPDATE projection_checkpoint c
  SET index = n.index, term = n.term, log_time = n.log_time, digest = n.digest,
      row_count = n.row_count, updated_at = clock_timestamp()
  FROM unnest($2::text[], $3::integer[], $4::integer[], $5::bigint[], $6::bigint[], $7::bigint[],
              $8::bigint[], $9::bigint[], $10::text[], $11::bigint[], $12::text[])
    WITH ORDINALITY AS n(projection, version, partition, from_index, from_term, index, term,
                         log_time, digest, row_count, from_digest, place)
  WHERE c.projection = n.projection AND c.version = n.version AND c.partition = n.partition
    AND c.index = n.from_index AND c.term = n.from_term AND c.incarnation = $1
    AND c.digest = n.from_digest ${rows}
  RETURNING n.place::integer AS place`;

const MOVE = { name: 'move checkpoints beside', text: moveWhere('') };
/**
 * The statement that advances checkpoints only if their table version is still the live one. The
 * check is needed because another node may have activated newer tables.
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
 * Blocks the writers of a projection's live tables until the transaction ends, by locking the
 * checkpoint rows. When a blocked writer continues, it checks whether its tables have been
 * replaced. Returns the version number of the live tables, or null if there are none.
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

const NONE: ReadonlySet<ProjectionCursor> = new Set();

/**
 * Moves the checkpoints of a batch by compare-and-set on index, term, incarnation and digest. The
 * digest is compared because retrying a dead letter changes it without changing the index.
 *
 * This step must come first in the transaction, so that the slower of two writers waits here and
 * detects the conflict before it writes any rows. Returns the cursors whose comparison failed.
 * Their checkpoints stay unchanged, and their rows must not be written.
 */
export async function compareAndSetCheckpoints(
  session: SqlSession,
  incarnation: string,
  moves: readonly CheckpointUpdate[],
  isShared = false,
): Promise<ReadonlySet<ProjectionCursor>> {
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
  ];
  const statement = { ...(isShared ? MOVE_IF_LIVE : MOVE), values };
  const { rows, count } = await session.run<{ readonly place: number }>(statement);
  if (count === moves.length) return NONE;
  const moved = new Set(rows.map(({ place }) => place));
  return new Set(moves.filter((_, at) => !moved.has(at + 1)).map(({ cursor }) => cursor));
}

/**
 * The state of a projection's live tables as this node last saw it: the table version, and how many
 * log entries the tables contain.
 */
export interface ExpectedTableProgress {
  readonly projection: string;
  readonly version: number;
  /**
   * The sum of the checkpoints' log indexes over all partitions. The sum only grows, so a smaller
   * stored sum reveals lost writes.
   */
  readonly indexes: number;
}

/**
 * Checks in one statement that the database still holds everything that this node wrote. Throws
 * `DatabaseWentBack` if a projection's stored checkpoints are lower than this node remembers, or if
 * the projection has no live tables. Higher checkpoints or a different table version are not
 * errors, because other nodes also write.
 */
export async function checkForLostCommits(
  session: SqlSession,
  remembered: readonly ExpectedTableProgress[],
): Promise<void> {
  const { rows } = await session.run<ExpectedTableProgress>({
    text: `SELECT v.projection, v.version, coalesce(sum(c.index), 0)::float8 AS indexes
      FROM projection_version v LEFT JOIN projection_checkpoint c USING (projection, version)
      WHERE v.state = 'live' GROUP BY v.projection, v.version`,
  });
  for (const { projection, version, indexes } of remembered) {
    const found = rows.find((row) => row.projection === projection);
    if (!found) {
      throw new DatabaseWentBack(
        `projection ${projection} has no live version, but version ${version} was live before`,
      );
    }
    if (found.version !== version || found.indexes >= indexes) continue;
    const held = `the tables of ${projection} hold ${found.indexes} entries`;
    throw new DatabaseWentBack(`${held}, but ${indexes} were written`);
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
 * Loads the stored checkpoints of a table version into its in-memory cursors. Creates a checkpoint
 * at index 0 for each partition that has none. Returns the cluster incarnation IDs found in the
 * checkpoints, so that the caller can detect rows that came from a different log.
 */
export async function loadProjectionCursors(
  session: SqlSession,
  version: ProjectionVersion,
  partitions: readonly number[],
  incarnation: string,
): Promise<ReadonlySet<string>> {
  const name = version.name;
  const wanted = partitions.length > 0;
  if (wanted)
    await session.run({
      text: `INSERT INTO projection_checkpoint (projection, version, partition, incarnation, digest)
      SELECT $1, $2, p, $4, $5 FROM unnest($3::integer[]) p
      WHERE EXISTS (SELECT FROM projection_version WHERE projection = $1 AND version = $2)
      ON CONFLICT DO NOTHING`,
      values: [name, version.version, partitions, incarnation, new RowDigest().toString()],
    });
  const { rows } = await session.run<CheckpointRow>({
    text: `SELECT ${COLUMNS} FROM projection_checkpoint
      WHERE projection = $1 AND version = $2 ORDER BY partition`,
    values: [name, version.version],
  });
  version.cursors.clear();
  if (version.fault === REPLACED) version.fault = null;
  for (const row of rows) setCursor(version, row);
  if (wanted && rows.length === 0) version.fault ??= REPLACED;
  return new Set(rows.map((row) => row.incarnation));
}

/**
 * Reloads the in-memory log positions (cursors) of the given projections and partitions from the
 * stored checkpoints, in one statement. Skips partitions for which `isWanted` is false when the
 * result arrives.
 */
export async function reloadProjectionCursors(
  session: SqlSession,
  versions: readonly ProjectionVersion[],
  partitions: readonly PartitionId[],
  isWanted: (partition: PartitionId) => boolean = () => true,
): Promise<void> {
  const { rows } = await session.run<CheckpointRow>({
    name: 'read cursors',
    text: `SELECT ${COLUMNS} FROM projection_checkpoint
      JOIN unnest($1::text[], $2::integer[]) AS n(projection, version) USING (projection, version)
      WHERE partition = ANY($3::integer[])`,
    values: [versions.map(({ name }) => name), versions.map(({ version }) => version), partitions],
  });
  for (const row of rows) {
    const version = versions.find(({ name }) => name === row.projection);
    if (version && isWanted(partitionId(row.partition))) setCursor(version, row);
  }
  for (const version of versions) {
    if (rows.some((row) => row.projection === version.name)) continue;
    if (version.cursors.size === 0) continue;
    // The checkpoints were deleted, so the cursors in memory are invalid.
    version.cursors.clear();
    throw new FencedError(`the checkpoints of projection ${version.name} have been deleted`);
  }
}

/**
 * The fault that stops writes to a projection's old tables after another node has replaced them.
 * The fault lasts until this node opens the new tables. List queries already read the new tables.
 */
const REPLACED: ProjectionFault = {
  kind: 'ahead',
  reason: 'another node has activated a new version of the tables and dropped this version',
};

function setCursor(version: ProjectionVersion, row: CheckpointRow): void {
  const digest = digestOf(row);
  if (!digest) version.fault ??= OUTDATED;
  const cursor = cursorOf(version, row, digest ?? new RowDigest());
  version.cursors.set(cursor.partition, cursor);
}

const OUTDATED: ProjectionFault = {
  kind: 'outdated',
  reason:
    'the row digests were computed by a different release of metad; the tables need a rebuild',
};

/**
 * Parses the digest (checksum of the rows) that is stored in a checkpoint. Returns null if a
 * different version of the digest algorithm computed it. Returns the empty digest for a checkpoint
 * at index 0 without rows.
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
    { projection, version, partition: partitionId(row.partition) },
    {
      index: logIndex(Number(row.index)),
      term: term(Number(row.term)),
      time: logTime(Number(row.log_time)),
      digest,
    },
  );
