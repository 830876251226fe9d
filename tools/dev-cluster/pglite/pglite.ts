import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from '../process/free-port.js';
import {
  ServerProcess,
  type RunningServer,
  type ServerProcessOptions,
} from '../process/server-process.js';

export interface PgliteOptions extends Pick<ServerProcessOptions, 'onNotice'> {
  /** Directory for the database and its log. Created if missing. */
  readonly dataDir: string;
  /** Port to listen on. Defaults to a free port. */
  readonly port?: number;
  /**
   * How long a user's transaction may block the nodes. The default of 3 s is below their shortest
   * timeout, which is the 5 s wait for a free connection. After that time, a running statement is
   * cancelled (SQLSTATE 57014), and an open transaction is disconnected (25P04) as soon as another
   * client waits. A node's idle transaction, such as a paused verification, may last a minute.
   */
  readonly userTransactionMs?: number;
  /**
   * Path of the compiled PGlite server script (`main.js`). Needed only when the caller runs from
   * the TypeScript sources.
   */
  readonly program?: string;
}

export const PGLITE_READY_MESSAGE = 'PGlite accepts connections';

/**
 * Starts PGlite, which is PostgreSQL compiled to WebAssembly, on 127.0.0.1. PGlite runs in a
 * separate process because each SQL statement blocks the event loop. In the launcher's process,
 * that would stall the embedded NATS broker and delay Raft heartbeats. The process is restarted
 * after a crash or a FATAL error.
 *
 * PGlite rejects `ALTER SYSTEM`. It ignores a connection's options, user and database name, and the
 * settings of `ALTER ROLE` and `ALTER DATABASE`.
 */
export async function startPglite({
  dataDir,
  port,
  userTransactionMs = 3_000,
  program = fileURLToPath(new URL('./main.js', import.meta.url)),
  onNotice,
}: PgliteOptions): Promise<RunningServer> {
  await mkdir(dataDir, { recursive: true, mode: 0o700 });
  port ??= await freePort();
  const server = await ServerProcess.start({
    name: 'PGlite',
    program: process.execPath,
    args: [program, dataDir, String(port), String(userTransactionMs)],
    logFile: join(dataDir, 'pglite.log'),
    readyText: PGLITE_READY_MESSAGE,
    onNotice,
  });
  return { url: `postgres://postgres@127.0.0.1:${port}/postgres`, stop: () => server.stop() };
}
