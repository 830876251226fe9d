/**
 * Applies an `erase` entry to the projections that read it from the log.
 *
 * The reader stops before the entry, and the batch that ends there deletes a bounded number of
 * rows. The reader then meets the entry again, until nothing is left to delete. A checkpoint
 * therefore passes the entry only after the rows are gone, and an interrupted erasure resumes by
 * itself. The rows of a record that is created again come from later entries and are not affected.
 */
import type { AppliedEntry } from '@metad/eventsourcing';
import { ProjectionCursor } from '../checkpoint/checkpoint.js';
import { compareAndSetCheckpoints } from '../checkpoint/checkpoint-store.js';
import type { SqlSession } from '../postgres/sql-database.js';
import type { ProjectionVersion, VersionedTable } from '../processor/projection-version.js';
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
    if (!draft.digest.equals(from.digest)) {
      const move = { cursor, from, to: draft.checkpoint() };
      await compareAndSetCheckpoints(session, incarnation, [move]);
    }
    const isFinished = position === null;
    updates.push(() => {
      Object.assign(cursor.digest, draft.digest);
      progress.set(cursor, { index, position, isFinished });
    });
  }
  return () => updates.forEach((update) => update());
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
