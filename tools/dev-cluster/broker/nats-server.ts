import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { canRunProgram } from '../process/can-run-program.js';
import {
  ServerProcess,
  type RunningServer,
  type ServerProcessOptions,
} from '../process/server-process.js';

export interface NatsServerOptions extends Pick<
  ServerProcessOptions,
  'program' | 'logFile' | 'onNotice'
> {
  readonly port: number;
  /** The folder in which JetStream keeps its own folder, `jetstream`. */
  readonly storeDir: string;
}

/** Debian installs nats-server in /usr/sbin, which is not on an ordinary user's PATH. */
const USUAL_PROGRAMS = ['nats-server', '/usr/sbin/nats-server'];

/**
 * Returns the program that NATS_SERVER names, else the installed nats-server, else null. Throws if
 * NATS_SERVER names a program that does not run.
 */
export function findNatsServer(env: NodeJS.ProcessEnv = process.env): string | null {
  const named = env['NATS_SERVER'];
  if (!named) return USUAL_PROGRAMS.find((program) => canRunProgram(program)) ?? null;
  if (canRunProgram(named)) return named;
  throw new Error(`NATS_SERVER is ${named}, but "${named} --version" fails`);
}

/** Starts a nats-server with JetStream that listens on 127.0.0.1 only, without authentication. */
export async function startNatsServer({
  program,
  port,
  storeDir,
  logFile,
  onNotice,
}: NatsServerOptions): Promise<RunningServer> {
  // Buckets hold records, and nats-server would let the user's group read its folder.
  await mkdir(join(storeDir, 'jetstream'), { recursive: true, mode: 0o700 });
  const server = await ServerProcess.start({
    name: 'nats-server',
    program,
    args: ['--addr', '127.0.0.1', '--port', String(port), '--jetstream', '--store_dir', storeDir],
    logFile,
    readyText: 'Server is ready',
    onNotice,
  });
  return { url: `nats://127.0.0.1:${port}`, stop: () => server.stop() };
}
