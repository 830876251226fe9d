import type { Batch, DeadLetter } from './batch.js';
import { FencedError, type CheckpointMove, type Cursor } from '../checkpoint/checkpoint.js';
import { lockCheckpoints, moveCheckpoints } from '../checkpoint/checkpoint-store.js';
import { sqlStateOf, type SqlDatabase, type SqlSession } from '../postgres/sql-database.js';
import type { RowBuffer } from '../table/row-buffer.js';
import type { Fault, ProjectionVersion, VersionedTable } from './projection-version.js';
import { appendStatement, deleteStatement, upsertStatement } from '../table/statements.js';

/** A batch that is full: what it writes no longer changes while the next one gathers. */
export interface SealedBatch {
  readonly batch: Batch;
  readonly moves: readonly CheckpointMove[];
}

export const seal = (batch: Batch): SealedBatch => ({ batch, moves: batch.moves() });

/** By SQLSTATE: what is wrong with one table, while others can be written. */
const TABLE_FAULTS: Readonly<Record<string, Fault['kind']>> = {
  '42P01': 'missing',
  '42703': 'missing',
  '42501': 'locked',
  '55P03': 'locked',
};

/** What an error says of the one table that a statement is about; null: nothing. */
export const tableFaultOf = (error: unknown): Fault['kind'] | null =>
  TABLE_FAULTS[sqlStateOf(error) ?? ''] ?? null;

/** Nothing of the batch was written, because of one table. */
export class TableFailure extends Error {
  override readonly name = 'TableFailure';

  /** SQLSTATE of what the server said. */
  readonly code: string | null;

  constructor(
    private readonly table: VersionedTable,
    private readonly kind: Fault['kind'],
    cause: unknown,
  ) {
    super(`the table ${table.name} cannot be written: ${(cause as Error).message}`);
    this.code = sqlStateOf(cause);
  }

  /** Holds back the version that has the table, so that the others go on. False: none has it. */
  holdBack(
    versions: readonly ProjectionVersion[],
    ports: { onTrouble?(reason: string, error: unknown): void },
  ): boolean {
    const version = versions.find(({ tables }) => tables.includes(this.table));
    if (!version) return false;
    version.fault = { kind: this.kind, reason: `${this.code}: ${this.message}` };
    ports.onTrouble?.(this.message, null);
    return true;
  }
}

/** Whoever locks a table holds up the others' rows for so long, once. */
const lockMs = 1_000;

export interface WritePorts {
  readonly database: SqlDatabase;
  readonly incarnation: string;
  /** True where others write too, each what is theirs: a lost race then costs a cursor alone. */
  readonly isShared?: boolean;
}

/**
 * Writes a batch in one transaction: checkpoints by compare-and-set, then per table the deletions
 * and the upserts, then dead letters and what else belongs to it. Where another writer was, it
 * rejects with `FencedError`; in shared tables it leaves out what came through the cursors that the
 * other one has moved, and resolves with these. Rejects with `TableFailure` when one table is
 * locked or gone.
 */
export async function writeBatch(
  { database, incarnation, isShared }: WritePorts,
  { batch, moves }: SealedBatch,
  also?: (session: SqlSession) => Promise<void>,
): Promise<ReadonlySet<Cursor>> {
  return database.transaction(
    async (session) => {
      if (isShared) await lockCheckpoints(session, moves);
      const lost = await moveCheckpoints(session, incarnation, moves, isShared);
      if (lost.size > 0 && isShared !== true) {
        const held = moves.length - lost.size;
        throw new FencedError(`${held} of ${moves.length} checkpoints were where we left them`);
      }
      for (const buffer of batch.tables()) await writeRows(session, buffer, lost);
      for (const letter of batch.deadLetters()) {
        if (!lost.has(letter.cursor)) await insertLetter(session, letter);
      }
      await also?.(session);
      return lost;
    },
    { lockMs },
  );
}

/** `lost`: cursors whose rows another writer wrote. */
async function writeRows(
  session: SqlSession,
  buffer: RowBuffer,
  lost: ReadonlySet<Cursor>,
): Promise<void> {
  const { table } = buffer;
  try {
    const deletes = buffer.deletes(lost);
    if (deletes.length > 0) await session.run(deleteStatement(table, deletes));
    const upserts = buffer.upserts(lost);
    if (upserts.length > 0) await session.run(upsertStatement(table, upserts));
    const lines = buffer.appended(lost);
    if (lines !== '') await session.run(appendStatement(table, lines));
    const added = buffer.added(lost);
    if (added.length > 0) await session.run(upsertStatement(table, added));
    const left = added.filter(({ row }) => Number(row[table.shape.keyColumns]) < 0);
    if (left.length > 0) await session.run(deleteStatement(table, left));
  } catch (error) {
    const fault = tableFaultOf(error);
    throw fault === null ? error : new TableFailure(table, fault, error);
  }
}

/** True when every checkpoint stands where the batch puts it: its lost commit did happen. */
export async function wasWritten(database: SqlDatabase, { moves }: SealedBatch): Promise<boolean> {
  const { rows } = await database.run<{ readonly reached: string }>({
    text: `SELECT count(*) AS reached FROM projection_checkpoint c
      JOIN unnest($1::text[], $2::integer[], $3::integer[], $4::bigint[], $5::text[])
        AS n(projection, version, partition, index, digest)
      USING (projection, version, partition, index, digest)`,
    values: [
      moves.map((m) => m.cursor.projection),
      moves.map((m) => m.cursor.version),
      moves.map((m) => m.cursor.partition),
      moves.map((m) => m.to.index),
      moves.map((m) => m.to.digest.toString()),
    ],
  });
  return Number(rows[0]?.reached) === moves.length;
}

/**
 * Rejects with `FencedError` when the letters that this one was to wait behind have been decided by
 * somebody else: the change is then to be handled.
 */
async function insertLetter(session: SqlSession, letter: DeadLetter): Promise<void> {
  const { cursor, entry, change, reason, follows } = letter;
  const { projection, version } = cursor;
  const { partition, index } = entry;
  const about = { ...entry, changes: undefined };
  const { count } = await session.run({
    text: `INSERT INTO projection_dead_letter (projection, version, partition, index, kind,
        namespace, record_key, entry, change, reason)
      SELECT $1::text, $2::integer, $3::integer, $4::bigint, $5::text, $6::text, $7::text,
        $8::jsonb, $9::jsonb, $10::text
      WHERE NOT $11 OR EXISTS (SELECT FROM projection_dead_letter
        WHERE state = 'waiting' AND projection = $1 AND version = $2 AND kind = $5
          AND namespace = $6 AND record_key = $7)`,
    values: [
      projection,
      version,
      partition,
      index,
      change.kind,
      change.namespace,
      change.key,
      JSON.stringify(about),
      JSON.stringify(change),
      reason,
      follows,
    ],
  });
  if (count === 0) throw new FencedError(`the letters of ${change.key} were decided`);
}
