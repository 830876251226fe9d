/**
 * Applies an `erase` entry to the projections that read it from the log.
 *
 * The reader stops before the entry, and the batch that ends there deletes a bounded number of
 * rows. The reader then meets the entry again, until nothing is left to delete. A checkpoint
 * therefore passes the entry only after the rows are gone, and an interrupted erasure resumes by
 * itself. The rows of a record that is created again come from later entries and are not affected.
 */
import type { AppliedEntry, StoredRecord } from '@metad/eventsourcing';
import { ProjectionCursor } from '../checkpoint/checkpoint.js';
import { compareAndSetCheckpoints } from '../checkpoint/checkpoint-store.js';
import type { SqlSession } from '../postgres/sql-database.js';
import type { ProjectionBatch } from '../processor/projection-batch.js';
import {
  recordKey,
  type ProjectionVersion,
  type VersionedTable,
} from '../processor/projection-version.js';
import type { RowBuffer } from '../table/row-buffer.js';
import {
  deleteHistoryRows,
  isHistoryTable,
  type Erasure,
  type HistoryScanPosition,
} from './history-rows.js';

/** An erasure, and the projections that have reached its log entry. */
export interface ErasureStep extends Erasure {
  readonly cursors: readonly (readonly [ProjectionVersion, ProjectionCursor])[];
}

interface Progress {
  /** The log index of the `erase` entry. */
  readonly index: number;
  readonly position: HistoryScanPosition | null;
  readonly isFinished: boolean;
}

/** The progress of each cursor's latest erasure. A reloaded cursor starts its erasure again. */
const progress = new WeakMap<ProjectionCursor, Progress>();

/** Maximum number of records whose dead letters one transaction deletes. */
const letterRecordsMax = 200;

/** Returns the work that must be done before the cursors may pass an entry, or null if none. */
export function erasureStepBefore(
  { partition, index, erased: target }: AppliedEntry,
  all: ErasureStep['cursors'],
): ErasureStep | null {
  if (target === undefined || target.onlyReadModels) return null;
  const cursors = all.filter(([version, cursor]) => {
    const known = progress.get(cursor);
    return !version.fault && cursor.index < index && !(known?.index === index && known.isFinished);
  });
  return cursors.length === 0 ? null : { partition, index, target, cursors };
}

interface StepPorts {
  readonly session: SqlSession;
  readonly incarnation: string;
  createBatch(): ProjectionBatch;
  writeRows(buffer: RowBuffer): Promise<void>;
  /** Converts an SQL error into the error that stops only the projection which owns `table`. */
  tableError(table: VersionedTable, error: unknown): unknown;
}

/**
 * Runs one step of an erasure, in a transaction that has already locked the checkpoints. Returns a
 * function that updates the cursors in memory, which the caller must call after the commit.
 */
export async function runErasureStep(ports: StepPorts, step: ErasureStep): Promise<() => void> {
  const { session, incarnation } = ports;
  const { index, cursors } = step;
  if (cursors.length > 0) await logErasure(session, incarnation, step);
  const updates: (() => void)[] = [];
  for (const [version, cursor] of cursors) {
    const from = cursor.checkpoint();
    const draft = new ProjectionCursor(cursor, from);
    const known = progress.get(cursor);
    let position = known?.index === index ? known.position : null;
    const table = version.tables.find(({ shape }) => isHistoryTable(shape));
    try {
      if (table) position = await deleteHistoryRows(session, table, step, draft.digest, position);
    } catch (error) {
      throw table ? ports.tableError(table, error) : error;
    }
    const unparked = await deleteDeadLetters(ports, step, version, draft);
    if (!draft.digest.equals(from.digest)) {
      const move = { cursor, from, to: draft.checkpoint() };
      await compareAndSetCheckpoints(session, incarnation, [move]);
    }
    const isFinished = position === null && unparked.length < letterRecordsMax;
    updates.push(() => {
      Object.assign(cursor.digest, draft.digest);
      for (const key of unparked) version.parked.delete(key);
      progress.set(cursor, { index, position, isFinished });
    });
  }
  return () => updates.forEach((update) => update());
}

interface LetterRecord {
  readonly kind: string;
  readonly namespace: string;
  readonly key: string;
  /** The state of the record that the projection's rows still show, or null if it has no rows. */
  readonly shown: StoredRecord | null;
}

/**
 * Deletes the dead letters of some erased records, and returns the keys of those records. If a
 * record's deletion is among its unapplied dead letters, the projection still has rows for the
 * record, and those rows are deleted as well.
 */
async function deleteDeadLetters(
  ports: StepPorts,
  { partition, target }: Erasure,
  version: ProjectionVersion,
  cursor: ProjectionCursor,
): Promise<readonly string[]> {
  const { rows } = await ports.session.run<LetterRecord>({
    text: `WITH records AS (
        SELECT kind, namespace, record_key,
          coalesce(max(id) FILTER (WHERE state = 'retried'), 0) AS last_applied
        FROM projection_dead_letter
        WHERE projection = $1 AND version = $2 AND partition = $3 AND namespace = $4
          AND ($5::text IS NULL OR kind = $5) AND ($6::text IS NULL OR record_key = $6)
        GROUP BY kind, namespace, record_key LIMIT ${letterRecordsMax}),
      deleted AS (
        DELETE FROM projection_dead_letter l USING records r
        WHERE l.projection = $1 AND l.version = $2 AND l.partition = $3
          AND (l.kind, l.namespace, l.record_key) = (r.kind, r.namespace, r.record_key)
        RETURNING l.id, l.kind, l.namespace, l.record_key, l.id > r.last_applied AS is_unapplied,
          l.change -> 'before' AS before)
      SELECT DISTINCT ON (kind, record_key) kind, namespace, record_key AS key,
        CASE WHEN is_unapplied THEN before END AS shown
      FROM deleted ORDER BY kind, record_key, is_unapplied DESC, id`,
    values: [
      version.name,
      version.version,
      partition,
      target.namespace,
      target.kind ?? null,
      target.key ?? null,
    ],
  });
  const batch = ports.createBatch();
  for (const { shown } of rows) if (shown) batch.unload(version, cursor, shown);
  for (const buffer of batch.tables()) await ports.writeRows(buffer);
  return rows.map(recordKey);
}

/** Adds an erasure to `erasure__log` as pending, unless it is already listed. */
export async function logErasure(
  session: SqlSession,
  incarnation: string,
  { partition, index, target }: Erasure,
): Promise<void> {
  await session.run({
    text: 'INSERT INTO erasure__log VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT DO NOTHING',
    values: [
      incarnation,
      partition,
      index,
      target.kind ?? null,
      target.namespace,
      target.key ?? null,
    ],
  });
}
