import type { PartitionId } from '@metad/foundation';
import { ProjectionCursor } from '../checkpoint/checkpoint.js';
import { nameOutageIn } from '../postgres/database-outage.js';
import {
  classifySqlError,
  sqlStateOf,
  type SqlDatabase,
  type SqlSession,
} from '../postgres/sql-database.js';
import { recordOfSource, type RowSource } from './projection-batch.js';
import { writeRows, type RowBatchReadyToWrite } from './batch-writer.js';
import type { FailedRecord, ProjectionVersion } from './projection-version.js';

/**
 * Finds the projection and the record that made a batch fail. A SQLSTATE does not say whether an
 * error concerns one table or the whole database, because a trigger can raise any code. The rows
 * are therefore written again in trial transactions, which are always rolled back: first each
 * projection's rows alone, and then shorter prefixes of the changes of the projection that fails.
 */

/** The SQLSTATE of a write to a read-only database, which no projection is to blame for. */
const READ_ONLY = '25006';
/** The SQLSTATE codes `foreign_key_violation` and `restrict_violation`. */
const FOREIGN_KEY_ERRORS = ['23503', '23001'];
const QUERY_CANCELED = '57014';
/** Lock timeout of a trial write, which repeats a failed write and rolls it back. */
const lockMs = 1_000;

const isConnectionError = (error: unknown): boolean =>
  sqlStateOf(error) === null && classifySqlError(error) === 'unavailable';

/** Thrown when the rows of one projection cannot be written although the database works. */
export class RejectedRows extends Error {
  override readonly name = 'RejectedRows';
  /** The SQLSTATE code of the underlying error, or null if the rows could not be encoded. */
  readonly code: string | null;

  constructor(
    readonly version: ProjectionVersion,
    readonly record: FailedRecord | null,
    override readonly cause: Error,
    private readonly persists: () => Promise<boolean>,
  ) {
    const subject = record ? `${record.kind} ${record.key} in namespace ${record.namespace}` : null;
    super(`projection ${version.name} cannot write ${subject ?? 'its rows'}: ${cause.message}`);
    this.code = sqlStateOf(cause);
  }

  /** Stops the failing projection, so that the other projections can continue. */
  holdBack(ports: { onTrouble?(reason: string, error: unknown): void }): void {
    const { version, record, code, message, persists } = this;
    const sqlFailure = classifySqlError(this.cause);
    const text = code === null ? message : `${code}: ${message}`;
    const reason = sqlFailure === 'unavailable' ? nameOutageIn(text, this.cause) : text;
    ports.onTrouble?.(reason, null);
    if (FOREIGN_KEY_ERRORS.includes(code ?? '')) {
      version.fault = { kind: 'referenced', reason, failure: { sqlState: code, record }, persists };
      return;
    }
    const kind = sqlFailure === 'unavailable' ? 'unavailable' : 'rejected';
    version.fault = { kind, reason, failure: { sqlState: code, record }, persists };
  }
}

/**
 * Returns the projection whose rows reproduce `error`, the error with which a batch failed. Returns
 * null if there is none, as after a transient error or a failure of the whole database.
 */
export async function findRejectedRows(
  database: SqlDatabase,
  sealed: RowBatchReadyToWrite,
  error: unknown,
): Promise<RejectedRows | null> {
  const code = sqlStateOf(error);
  if (code === READ_ONLY || isConnectionError(error)) return null;
  const reproduces = async (sources: readonly RowSource[]): Promise<boolean> => {
    const found = await tryRows(database, sealed, sources);
    return found !== null && sqlStateOf(found) === code;
  };
  try {
    for (const version of new Set(sealed.batch.sources.map((source) => source.version))) {
      const sources = sealed.batch.sources.filter((source) => source.version === version);
      if (!(await reproduces(sources))) continue;
      // After a statement timeout, do not search for the failing record. Each trial write could
      // time out again and delay the other projections.
      const isSearched = code !== QUERY_CANCELED || sources.length === 1;
      const failing = isSearched ? await narrowDown(sources, reproduces) : sources;
      const last = failing.at(-1);
      const record = isSearched && last ? recordOfSource(last) : null;
      return new RejectedRows(version, record, error as Error, () => reproduces(failing));
    }
  } catch {
    // A trial could not run, so the database as a whole has failed. The caller reports `error`.
  }
  return null;
}

/**
 * Finds by bisection a change whose addition makes the write fail. Returns that change alone if it
 * also fails alone, and otherwise all changes up to and including it.
 */
async function narrowDown(
  sources: readonly RowSource[],
  fails: (sources: readonly RowSource[]) => Promise<boolean>,
): Promise<readonly RowSource[]> {
  let passing = 0;
  let failing = sources.length;
  while (failing - passing > 1) {
    const middle = (passing + failing) >> 1;
    if (await fails(sources.slice(0, middle))) failing = middle;
    else passing = middle;
  }
  const last = sources.slice(passing, failing);
  return passing === 0 || (await fails(last)) ? last : sources.slice(0, failing);
}

/**
 * Writes the rows of some changes of one projection and rolls them back. Returns the error of the
 * rows, or null if they were accepted. Rejects if the trial could not run. Leaves out partitions
 * whose checkpoint has moved, because another writer has stored their rows. Locks no checkpoint,
 * so that a slow trial does not block the other projections.
 */
async function tryRows(
  database: SqlDatabase,
  { batch, moves }: RowBatchReadyToWrite,
  sources: readonly RowSource[],
): Promise<unknown> {
  const version = sources[0]?.version;
  if (!version) return null;
  const trial = async (session: SqlSession): Promise<unknown> => {
    const { rows } = await session.run<{ readonly partition: number; readonly index: string }>({
      text: `SELECT partition, index FROM projection_checkpoint
        WHERE projection = $1 AND version = $2`,
      values: [version.name, version.version],
    });
    const stored = new Map(rows.map(({ partition, index }) => [partition, Number(index)]));
    // Adding rows changes a cursor's digest, so the trial uses copies of the cursors.
    const cursors = new Map<PartitionId, ProjectionCursor>();
    for (const { cursor, from } of moves) {
      if (cursor.projection === version.name && stored.get(cursor.partition) === from.index)
        cursors.set(cursor.partition, new ProjectionCursor(cursor, from));
    }
    const part = batch.createEmpty();
    for (const source of sources) {
      const cursor = cursors.get(source.partition);
      if (!cursor) continue;
      if ('change' in source) part.applyChange(version, cursor, source.change, source.entry);
      else part.load(version, cursor, source.record);
    }
    await session.run({ text: 'SAVEPOINT trial' });
    try {
      for (const buffer of part.tables()) await writeRows(session, buffer);
      // A deferred constraint would otherwise be checked only by a commit.
      await session.run({ text: 'SET CONSTRAINTS ALL IMMEDIATE' });
      return null;
    } catch (error) {
      if (isConnectionError(error)) throw error;
      return error;
    } finally {
      await session.run({ text: 'ROLLBACK TO SAVEPOINT trial' });
    }
  };
  return database.transaction(trial, { lockMs });
}
