/** The only code that uses PGlite's internals, which are the C symbols of the PostgreSQL backend. */
import type { PGlite } from '@electric-sql/pglite';

interface Backend {
  readonly HEAPU8: Uint8Array;
  /** These three fields are the addresses of the C variables. */
  readonly _InterruptPending: number;
  readonly _QueryCancelPending: number;
  readonly _MyLatch: number;
  _pqsignal_be(signal: number, handler: number): void;
  _PostgresMainLoopOnce: () => void;
}

const SIGALRM = 14;
const SIG_IGN = -2;
/** The exit status with which the backend reports an ordinary SQL error to PGlite. */
const SQL_ERROR_STATUS = 100;

const backendOf = (database: PGlite): Backend => database.Module as unknown as Backend;

/**
 * Disables all of PostgreSQL's timeouts. They cannot fire during a statement, and between
 * statements they would end the session that all clients share.
 */
export function disableTimeouts(database: PGlite): void {
  backendOf(database)._pqsignal_be(SIGALRM, SIG_IGN);
}

/** Reports a crash or FATAL error. PGlite ignores both, and then hangs or sends no responses. */
export function onBackendCrash(database: PGlite, listener: (error: unknown) => void): void {
  const backend = backendOf(database);
  const processMessage = backend._PostgresMainLoopOnce;
  backend._PostgresMainLoopOnce = () => {
    try {
      processMessage();
    } catch (error) {
      if ((error as { status?: number }).status !== SQL_ERROR_STATUS) listener(error);
      throw error;
    }
  };
}

/** Sets or clears the flags with which PostgreSQL's SIGINT handler cancels a statement. */
export function setCancelPending(database: PGlite, isPending: boolean): void {
  const backend = backendOf(database);
  const memory = new DataView(backend.HEAPU8.buffer);
  const latch = memory.getUint32(backend._MyLatch, true);
  for (const flag of [backend._QueryCancelPending, backend._InterruptPending, latch]) {
    memory.setInt32(flag, Number(isPending), true);
  }
}
