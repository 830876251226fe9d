import type { ProjectionBatch } from './projection-batch.js';
import { FencedError, type CheckpointUpdate } from '../checkpoint/checkpoint.js';
import { lockCheckpoints, compareAndSetCheckpoints } from '../checkpoint/checkpoint-store.js';
import { runErasureStep } from '../erasure/erasure-step.js';
import { sqlStateOf, type SqlDatabase, type SqlSession } from '../postgres/sql-database.js';
import type { RowBuffer } from '../table/row-buffer.js';
import type {
  ProjectionStopReason,
  ProjectionVersion,
  VersionedTable,
} from './projection-version.js';
import { copyRowsStatement, deleteStatement, upsertStatement } from '../table/statements.js';

/**
 * A batch of rows that is ready to be written, with a copy of its checkpoint updates. The copy lets
 * the next batch advance the in-memory log positions while this batch is being written.
 */
export interface RowBatchReadyToWrite {
  readonly batch: ProjectionBatch;
  readonly moves: readonly CheckpointUpdate[];
}

export const prepareRowBatchForWrite = (batch: ProjectionBatch): RowBatchReadyToWrite => ({
  batch,
  moves: batch.moves(),
});

/** The SQLSTATE codes of errors that affect one table and leave the other tables writable. */
const TABLE_FAULTS: Readonly<Record<string, ProjectionStopReason['kind']>> = {
  '42P01': 'missing',
  '42703': 'missing',
  '42501': 'locked',
  '55P03': 'locked',
};

/** Returns whether an error means that a table is `missing` or `locked`, or null if neither. */
export const classifyTableError = (error: unknown): ProjectionStopReason['kind'] | null =>
  TABLE_FAULTS[sqlStateOf(error) ?? ''] ?? null;

/** Thrown when a whole batch is rolled back because one table is locked or missing. */
export class TableFailure extends Error {
  override readonly name = 'TableFailure';

  /** The SQLSTATE code of the underlying PostgreSQL error. */
  readonly code: string | null;

  constructor(
    private readonly table: VersionedTable,
    private readonly kind: ProjectionStopReason['kind'],
    cause: unknown,
  ) {
    super(`the table ${table.name} cannot be written: ${(cause as Error).message}`);
    this.code = sqlStateOf(cause);
  }

  /**
   * Stops the projection version that owns the failed table, so that the others can continue.
   * Returns false if none of `versions` owns the table.
   */
  holdBack(
    versions: readonly ProjectionVersion[],
    ports: { onTrouble?(reason: string, error: unknown): void },
  ): boolean {
    const version = versions.find(({ tables }) => tables.includes(this.table));
    if (!version) return false;
    const failure = { sqlState: this.code, record: null };
    version.fault = { kind: this.kind, reason: `${this.code}: ${this.message}`, failure };
    ports.onTrouble?.(this.message, null);
    return true;
  }
}

/**
 * How long the transaction that writes projection rows waits for a lock. After a timeout the locked
 * table's projection is stopped, so the other projections are delayed only once.
 */
const lockMs = 1_000;
/**
 * How long a frozen node that is between two statements keeps the live checkpoints locked, if no
 * other node may end its transaction.
 */
const idleMs = 10_000;

export interface BatchWriterDependencies {
  readonly database: SqlDatabase;
  readonly incarnation: string;
  /** True if the tables are the live ones, which other nodes may write or replace. */
  readonly isShared?: boolean;
  /** Returns true if another node has become the writer of one of the batch's partitions. */
  readonly isHandedOver?: () => boolean;
}

/**
 * Writes a batch in one transaction. First updates the checkpoints by compare-and-set. Then writes
 * each table's deletions and upserts, runs the batch's step of an erasure, and runs the callback
 * `also`.
 *
 * Rejects with `FencedError` if another node has taken over one of the partitions, or has already
 * advanced one of the checkpoints. Nothing is written then, because the rest of the batch might show
 * a part of a transaction. Rejects with `TableFailure` if a table is locked or missing.
 */
export async function writeBatch(
  { database, incarnation, isShared, isHandedOver }: BatchWriterDependencies,
  { batch, moves }: RowBatchReadyToWrite,
  also?: (session: SqlSession) => Promise<void>,
): Promise<void> {
  let afterCommit = (): void => undefined;
  await database.transaction(
    async (session) => {
      // On a slow node, seconds may have passed since the batch was collected, and the new writer
      // would wait for the locks just as long.
      if (isHandedOver?.() === true)
        throw new FencedError('another node has taken over a partition of the batch');
      if (isShared) await lockCheckpoints(session, moves);
      await compareAndSetCheckpoints(session, incarnation, moves, isShared);
      for (const buffer of batch.tables()) await writeRows(session, buffer);
      if (batch.erasure) {
        afterCommit = await runErasureStep({ session, incarnation, tableError }, batch.erasure);
      }
      await also?.(session);
    },
    { lockMs, ...(isShared && { idleMs }) },
  );
  afterCommit();
}

/** Wraps an error in a `TableFailure` if the error means that the table is locked or missing. */
function tableError(table: VersionedTable, error: unknown): unknown {
  const fault = classifyTableError(error);
  return fault === null ? error : new TableFailure(table, fault, error);
}

/** Writes a table's buffered rows. */
export async function writeRows(session: SqlSession, buffer: RowBuffer): Promise<void> {
  const { table } = buffer;
  try {
    const deletes = buffer.deletes();
    if (deletes.length > 0) await session.run(deleteStatement(table, deletes));
    const upserts = buffer.upserts();
    if (upserts.length > 0) await session.run(upsertStatement(table, upserts));
    const lines = buffer.appended();
    if (lines !== '') await session.run(copyRowsStatement(table, lines));
    const added = buffer.added();
    if (added.length > 0) await session.run(upsertStatement(table, added));
    const left = added.filter(({ row }) => Number(row[table.shape.keyColumns]) < 0);
    if (left.length > 0) await session.run(deleteStatement(table, left));
  } catch (error) {
    throw tableError(table, error);
  }
}

/**
 * Checks whether a batch was committed although the reply to its COMMIT was lost. Returns true if
 * all stored checkpoints equal the positions at the end of the batch.
 */
export async function wasBatchCommitted(
  database: SqlDatabase,
  { moves }: RowBatchReadyToWrite,
): Promise<boolean> {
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
