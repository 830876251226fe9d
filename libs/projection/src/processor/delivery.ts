import { backoffMs, delay, type BackoffOptions, type Clock } from '@metad/foundation';
import {
  classifyTableError,
  TableFailure,
  wasBatchCommitted,
  writeBatch,
  type RowBatchReadyToWrite,
  type BatchWriterDependencies,
} from './batch-writer.js';
import { FencedError } from '../checkpoint/checkpoint.js';
import { isDatabaseOutage, nameOutageIn } from '../postgres/database-outage.js';
import { classifySqlError, sqlStateOf } from '../postgres/sql-database.js';
import { findRejectedRows } from './rejected-rows.js';

export const defaultBackoff: BackoffOptions = { baseMs: 50, capMs: 2_000 };

interface DeliveryPorts extends BatchWriterDependencies {
  readonly clock: Clock;
  readonly backoff: BackoffOptions;
  /** Called with the error before each retry delay, and with null after a successful write. */
  onWaiting(reason: string | null): void;
  isStopped(): boolean;
  /**
   * If true, a statement timeout or a locked table is thrown to the caller instead of being
   * retried. The same batch would fail again, so the caller builds a smaller batch or one without
   * the locked table.
   */
  readonly makesOthers?: boolean;
  /** True if the caller cannot make the batch smaller after a statement timeout. */
  readonly isSmallest?: boolean;
}

/** The SQLSTATE code with which PostgreSQL cancels a statement that exceeds its timeout. */
const QUERY_CANCELED = '57014';

export const isStatementTimeout = (error: unknown): boolean => sqlStateOf(error) === QUERY_CANCELED;

/**
 * Writes a batch of rows, and retries with backoff for as long as the database is unreachable.
 * Before each retry it reads the stored checkpoints, in case the last attempt committed and only
 * the reply was lost.
 *
 * Rejects if the processor stops, or after an error that a retry cannot fix: a conflict with
 * another writer, `RejectedRows` or a missing table.
 */
export async function writeBatchWithRetry(
  ports: DeliveryPorts,
  sealed: RowBatchReadyToWrite,
): Promise<void> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      if (attempt > 0 && (await wasBatchCommitted(ports.database, sealed))) break;
      await writeBatch(ports, sealed);
      break;
    } catch (error) {
      if (error instanceof FencedError) throw error;
      if (needsDiagnosis(ports, error, attempt)) {
        const rejected = await findRejectedRows(ports.database, sealed, error);
        if (rejected) throw rejected;
      }
      if (classifySqlError(error) !== 'unavailable') throw error;
      const isHopeless = isStatementTimeout(error) || error instanceof TableFailure;
      if (ports.isStopped() || (ports.makesOthers && isHopeless)) throw error;
      ports.onWaiting(describeFailure(error));
      await delay(ports.clock, backoffMs(ports.backoff, attempt));
    }
  }
  ports.onWaiting(null);
}

/** The SQLSTATE code for a missing privilege, and for a row that row-level security rejects. */
const INSUFFICIENT_PRIVILEGE = '42501';

/** Returns true if the projection and the record that caused an error should be searched for. */
function needsDiagnosis(
  { makesOthers, isSmallest }: DeliveryPorts,
  error: unknown,
  attempt: number,
): boolean {
  if (error instanceof TableFailure) return error.code === INSUFFICIENT_PRIVILEGE;
  if (isStatementTimeout(error)) return isSmallest === true;
  if (classifySqlError(error) !== 'unavailable') return true;
  // The error may be transient, so one plain retry comes first. A rebuild writes only one projection
  // and keeps retrying. A lock error that is no `TableFailure` concerns the checkpoints.
  return makesOthers === true && attempt > 0 && classifyTableError(error) === null;
}

/** Waits before retrying a failed operation. The delay doubles with each attempt, up to 2 s. */
export const sleepBeforeRetry = (clock: Clock, attempt: number): Promise<void> =>
  delay(clock, backoffMs(defaultBackoff, attempt));

/**
 * Formats an error for operators: its code, such as the SQLSTATE, followed by its message. The text of an
 * outage names PostgreSQL.
 */
export function describeFailure(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = (error as { readonly code?: unknown }).code;
  const message = error.message || error.name;
  const text = typeof code === 'string' ? `${code}: ${message}` : message;
  return isDatabaseOutage(error) ? nameOutageIn(text, error) : text;
}
