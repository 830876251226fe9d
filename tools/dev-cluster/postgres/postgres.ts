import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { closeSync, existsSync, openSync } from 'node:fs';
import { mkdir, readFile, realpath, rename, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from 'pg';
import { freePort, startOnFreePort } from '../process/free-port.js';
import { loadOrCreateSecret } from '../process/secret-file.js';
import { withParentDeathSignal } from '../process/death-signal.js';
import { findPostgres } from './binaries.js';
import { isProcessAlive, readPostmasterPidFile, stopLeftoverPostgresServer } from './postmaster.js';
import {
  chownToUser,
  dataFolderAccessibleToUser,
  possibleDataFolders,
  unprivilegedUser,
  type ProcessUserIds,
} from './unprivileged-user.js';

/**
 * Runs a private PostgreSQL server for development, demonstrations and tests. The database is
 * created on first use and listens only on 127.0.0.1, with a generated password. The server exits
 * with its parent process where the operating system supports that; otherwise the next start stops
 * the leftover server.
 */
export interface PostgresOptions {
  /** Directory for the database cluster, its password and its log. Created if missing. */
  readonly dataDir: string;
  /** Port to listen on. Defaults to a random free port. */
  readonly port?: number;
  /** Folder of the PostgreSQL executables. Defaults to the newest installed version. */
  readonly bin?: string;
  /**
   * If set, a database of another major version of PostgreSQL is renamed and a new one is created.
   * The function receives the old database's version and its new folder. If unset, such a database
   * is an error.
   */
  readonly onMovedAside?: (version: string, folder: string) => void;
}

export interface RunningPostgres {
  /** Connection URL for the superuser and the database `metad`. */
  readonly url: string;
  readonly port: number;
  readonly pid: number;
  /**
   * Actual location of the data. It differs from `dataDir` if the PostgreSQL user cannot access
   * that directory.
   */
  readonly folder: string;
  /** Resolves when the server process exits for any reason. */
  readonly exited: Promise<void>;
  /**
   * Performs a fast shutdown, which rolls back open transactions. Kills the server if it does not
   * stop in time.
   */
  stop(): Promise<void>;
}

const startMsMax = 30_000;
const stopMsMax = 10_000;
const pollMs = 10;
const logTailLines = 12;
const user = 'metad';
const database = 'metad';

interface Installation {
  /** Folder that contains the PostgreSQL executables. */
  readonly bin: string;
  readonly runAs: ProcessUserIds;
  readonly cluster: string;
  readonly log: string;
  readonly password: string;
}

export async function startPostgres(options: PostgresOptions): Promise<RunningPostgres> {
  const bin = options.bin ?? (await findPostgres());
  const runAs = unprivilegedUser();
  const folder = await realpath(await dataFolderAccessibleToUser(resolve(options.dataDir), runAs));
  const cluster = join(folder, 'cluster');
  const ownerFile = join(folder, 'owner.pid');
  await stopLeftoverPostgresServer(cluster, ownerFile);
  await writeFile(ownerFile, String(process.pid));
  const password = await loadOrCreateSecret(join(folder, 'password'));
  const installation = { bin, runAs, cluster, log: join(folder, 'postgres.log'), password };
  if (existsSync(cluster)) await checkVersion(installation, options);
  if (!existsSync(cluster)) await initialize(installation, folder);
  const { child, port } = await (options.port === undefined
    ? startOnFreePort(freePort, (free) => launch(installation, free))
    : launch(installation, options.port));
  const url = `postgres://${user}:${password}@127.0.0.1:${port}/${database}`;
  await createDatabase(url);
  const exited = new Promise<void>((done) => child.once('exit', () => done()));
  const pid = child.pid ?? 0;
  return { url, port, pid, folder, exited, stop: () => stop(child) };
}

/** Stops a server that a killed launcher has left running on `dataDir`, and so frees its port. */
export async function stopLeftoverPostgres(dataDir: string): Promise<void> {
  for (const path of possibleDataFolders(resolve(dataDir))) {
    // Every start writes this file. Without it, the folder is not the launcher's.
    if (!existsSync(join(path, 'owner.pid'))) continue;
    const folder = await realpath(path);
    await stopLeftoverPostgresServer(join(folder, 'cluster'), join(folder, 'owner.pid'));
  }
}

/**
 * Checks which major version of PostgreSQL wrote the database. The installed version cannot read the
 * data of another, so that database is moved aside if the options allow it. Otherwise this throws.
 */
async function checkVersion(
  { cluster, bin }: Installation,
  { onMovedAside }: PostgresOptions,
): Promise<void> {
  const written = (await readFile(join(cluster, 'PG_VERSION'), 'utf8')).trim();
  const found = execFileSync(join(bin, 'postgres'), ['--version'], { encoding: 'utf8' });
  if (/\d+/.exec(found)?.[0] === written) return;
  const aside = `${cluster}-${written}`;
  if (onMovedAside && !existsSync(aside)) {
    await rename(cluster, aside);
    return onMovedAside(written, aside);
  }
  throw new Error(
    `${cluster} was written by PostgreSQL ${written}, and ${bin} has another version: install ` +
      'that version, or remove the folder and let the nodes rebuild their tables',
  );
}

/**
 * Runs initdb in a temporary folder and renames it when complete, so that an interrupted run leaves
 * nothing that looks usable.
 */
async function initialize(installation: Installation, folder: string): Promise<void> {
  const { bin, runAs, cluster, log, password } = installation;
  const draft = `${cluster}.new`;
  const passwordFile = join(folder, 'initial-password');
  await rm(draft, { recursive: true, force: true });
  await mkdir(draft, { mode: 0o700 });
  await chownToUser(runAs, draft);
  await writeFile(passwordFile, password, { mode: 0o600 });
  await chownToUser(runAs, passwordFile);
  const flags = ['--username', user, '--pwfile', passwordFile, '--auth', 'scram-sha-256'];
  const settings = ['--encoding', 'UTF8', '--locale', 'C', '--no-sync'];
  const child = run(join(bin, 'initdb'), ['-D', draft, ...flags, ...settings], runAs, log);
  const code = await new Promise<number | null>((done, fail) => {
    child.once('error', fail);
    child.once('exit', done);
  });
  await rm(passwordFile, { force: true });
  if (code !== 0) throw new Error(`initdb failed:\n${await tail(log)}`);
  await rename(draft, cluster);
}

async function launch(
  installation: Installation,
  port: number,
): Promise<{ child: ChildProcess; port: number }> {
  const child = startServer(installation, port);
  try {
    await untilReady(child, installation, port);
    return { child, port };
  } catch (error) {
    child.kill('SIGKILL');
    throw error;
  }
}

function startServer(installation: Installation, port: number): ChildProcess {
  const { bin, runAs, cluster, log } = installation;
  const settings = {
    listen_addresses: '127.0.0.1',
    port,
    unix_socket_directories: '',
    max_connections: 200,
    log_min_messages: 'warning',
  };
  const flags = Object.entries(settings).flatMap(([key, value]) => ['-c', `${key}=${value}`]);
  return run(join(bin, 'postgres'), ['-D', cluster, ...flags], runAs, log);
}

/**
 * Spawns a PostgreSQL program in its own session, so that Ctrl-C reaches only the launcher, which
 * stops the database after the nodes.
 */
function run(
  file: string,
  args: readonly string[],
  runAs: ProcessUserIds,
  log: string,
): ChildProcess {
  const output = openSync(log, 'a', 0o600);
  try {
    const [command, ...rest] = withParentDeathSignal('INT', [file, ...args]);
    const env = { PATH: process.env['PATH'], LC_ALL: 'C', TZ: 'UTC' };
    const stdio = ['ignore', output, output] as const;
    return spawn(command ?? file, rest, { ...runAs, env, stdio: [...stdio], detached: true });
  } finally {
    closeSync(output);
  }
}

async function untilReady(child: ChildProcess, at: Installation, port: number): Promise<void> {
  let failure: Error | null = null;
  child.once('error', (error) => (failure = error));
  const deadline = Date.now() + startMsMax;
  for (;;) {
    const found = await readPostmasterPidFile(at.cluster);
    if (found?.isReady && found.pid === child.pid && found.port === port) return;
    if (failure !== null) throw failure as Error;
    if (child.exitCode !== null || child.signalCode !== null || Date.now() > deadline) {
      throw new Error(`Postgres did not start on port ${port}:\n${await tail(at.log)}`);
    }
    await sleep(pollMs);
  }
}

async function createDatabase(url: string): Promise<void> {
  const client = new Client({ connectionString: url.replace(/\/[^/]*$/, '/postgres') });
  await client.connect();
  try {
    const { rowCount } = await client.query('SELECT 1 FROM pg_database WHERE datname = $1', [
      database,
    ]);
    if (rowCount === 0) await client.query(`CREATE DATABASE ${database}`);
  } finally {
    await client.end();
  }
}

async function stop(child: ChildProcess): Promise<void> {
  for (const signal of ['SIGINT', 'SIGQUIT', 'SIGKILL'] as const) {
    const deadline = Date.now() + stopMsMax;
    if (child.exitCode !== null || child.signalCode !== null) return;
    child.kill(signal);
    while (child.exitCode === null && child.signalCode === null && Date.now() < deadline) {
      await sleep(pollMs);
    }
  }
  if (child.pid !== undefined && isProcessAlive(child.pid)) {
    throw new Error(`failed to stop PostgreSQL (process ${child.pid})`);
  }
}

async function tail(log: string): Promise<string> {
  const text = await readFile(log, 'utf8').catch(() => '');
  return text.trimEnd().split('\n').slice(-logTailLines).join('\n');
}
