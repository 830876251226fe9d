import { delay, type Clock } from '@metad/foundation';
import {
  TableFailure,
  wasWritten,
  writeBatch,
  type SealedBatch,
  type WritePorts,
} from './batch-writer.js';
import { FencedError, type Cursor } from '../checkpoint/checkpoint.js';
import { failureOf, sqlStateOf } from '../postgres/sql-database.js';

export interface BackOff {
  readonly firstMs: number;
  readonly mostMs: number;
}

export const defaultBackOff: BackOff = { firstMs: 50, mostMs: 2_000 };

interface DeliveryPorts extends WritePorts {
  readonly clock: Clock;
  readonly backOff: BackOff;
  /** Called before each wait, and with null once the database answered again. */
  onWaiting(reason: string | null): void;
  isStopped(): boolean;
  /**
   * True for a writer that makes other batches when one takes longer than a statement may, or when
   * one of its tables is locked: trying the same one again would end alike.
   */
  readonly makesOthers?: boolean;
}

/** The server cancelled a statement, as it took too long. */
const QUERY_CANCELED = '57014';

export const isTooSlow = (error: unknown): boolean => sqlStateOf(error) === QUERY_CANCELED;

/**
 * Writes a batch, however long the database is away: the same batch is tried again with back-off,
 * and a commit whose answer was lost is recognized by its checkpoints. Rejects when trying again
 * cannot help (fenced, data that a column refuses, a table that is gone) or when the processor
 * stops. Resolves with the cursors that another writer of shared tables has moved.
 */
export async function deliver(
  ports: DeliveryPorts,
  sealed: SealedBatch,
): Promise<ReadonlySet<Cursor>> {
  let lost: ReadonlySet<Cursor> = new Set();
  for (let attempt = 0; ; attempt += 1) {
    try {
      if (attempt > 0 && (await wasWritten(ports.database, sealed))) break;
      lost = await writeBatch(ports, sealed);
      break;
    } catch (error) {
      if (error instanceof FencedError || failureOf(error) !== 'unavailable') throw error;
      const isHopeless = isTooSlow(error) || error instanceof TableFailure;
      if (ports.isStopped() || (ports.makesOthers && isHopeless)) throw error;
      ports.onWaiting(describe(error));
      await delay(ports.clock, backOffMs(ports.backOff, attempt));
    }
  }
  ports.onWaiting(null);
  return lost;
}

export const backOffMs = ({ firstMs, mostMs }: BackOff, attempt: number): number =>
  Math.min(mostMs, firstMs * 2 ** Math.min(attempt, 16));

/** Waits before attempt `attempt + 1` of something that failed; longer each time, up to 2 s. */
export const backOffDelay = (clock: Clock, attempt: number): Promise<void> =>
  delay(clock, backOffMs(defaultBackOff, attempt));

/** What an operator needs to read: the SQLSTATE if there is one, and the message. */
export function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = (error as { readonly code?: unknown }).code;
  const message = error.message || error.name;
  return typeof code === 'string' ? `${code}: ${message}` : message;
}
