import { execFile, execFileSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { findPostgres } from '../../../tools/dev-cluster/index.js';
import {
  chownToUser,
  unprivilegedUser,
} from '../../../tools/dev-cluster/postgres/unprivileged-user.js';
import { Child, eventually, listening } from './child.js';
import { rejectUnknownOptions } from './unknown-options.js';

const startMsMax = 60_000;

export interface PostgresOptions {
  /** The data directory, created if missing. The server's user needs access to all its parents. */
  readonly directory: string;
  readonly port: number;
  readonly settings?: Readonly<Record<string, string>>;
}

/** A PostgreSQL server on loopback with `trust` authentication. */
export class PostgresServer {
  /**
   * Serializes restarts and copies. Concurrent restarts would each start a server, and one would be
   * leaked.
   */
  private queue: Promise<unknown> = Promise.resolve();
  private copies = 0;

  private constructor(
    private readonly options: PostgresOptions,
    private readonly bin: string,
    private child: Child,
  ) {}

  static async start(options: PostgresOptions): Promise<PostgresServer> {
    rejectUnknownOptions(options, ['directory', 'port', 'settings']);
    const bin = await findPostgres();
    if (!existsSync(options.directory)) await initialise(bin, options.directory);
    const server = new PostgresServer(options, bin, launch(bin, options));
    await server.answering();
    return server;
  }

  /** Waits until the server answers queries. Its port opens before WAL recovery has finished. */
  private async answering(): Promise<void> {
    await listening(this.options.port, this.child);
    await eventually('PostgreSQL to answer', () => isAnswering(this.url), startMsMax);
  }

  get url(): string {
    return `postgres://postgres@127.0.0.1:${this.options.port}/postgres`;
  }

  get pid(): number {
    return this.child.pid;
  }

  /**
   * Simulates a crash with SIGQUIT (immediate shutdown) and restarts the server after `pauseMs`. If
   * `copy` is given, that directory replaces the server's data.
   */
  restart(pauseMs: number, copy?: string): Promise<void> {
    return this.whileRunning(() => this.restartNow(pauseMs, copy));
  }

  /** Takes a base backup of the running server and returns its directory, for `restart`. */
  copy(): Promise<string> {
    return this.whileRunning(async () => {
      this.copies += 1;
      const directory = `${this.options.directory}-copy-${this.copies}`;
      const user = unprivilegedUser();
      mkdirSync(directory, { mode: 0o700 });
      await chownToUser(user, directory);
      const flags = ['-d', this.url, '-D', directory, '--checkpoint=fast', '--no-sync'];
      await promisify(execFile)(join(this.bin, 'pg_basebackup'), flags, { ...user, cwd: '/' });
      return directory;
    });
  }

  /** Runs `work` after earlier restarts have finished, and delays later ones until it ends. */
  whileRunning<T>(work: () => Promise<T>): Promise<T> {
    const result = this.queue.then(work);
    this.queue = result.catch(() => undefined);
    return result;
  }

  private async restartNow(pauseMs: number, copy?: string): Promise<void> {
    await this.child.end('SIGQUIT');
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
    if (copy !== undefined) {
      rmSync(this.options.directory, { recursive: true });
      renameSync(copy, this.options.directory);
    }
    this.child = launch(this.bin, this.options);
    await this.answering();
  }

  async stop(): Promise<void> {
    await this.queue;
    await this.child.end('SIGINT', 5_000);
  }
}

async function isAnswering(connectionString: string): Promise<boolean> {
  const client = new pg.Client({ connectionString });
  client.on('error', () => undefined);
  try {
    await client.connect();
    await client.query('select 1');
    return true;
  } catch {
    return false;
  } finally {
    await client.end().catch(() => undefined);
  }
}

async function initialise(bin: string, directory: string): Promise<void> {
  const user = unprivilegedUser();
  mkdirSync(directory, { recursive: true });
  chmodSync(directory, 0o700);
  await chownToUser(user, directory);
  const flags = ['-D', directory, '-A', 'trust', '-U', 'postgres', '-N'];
  execFileSync(join(bin, 'initdb'), flags, { ...user, stdio: 'ignore', cwd: '/' });
}

function launch(bin: string, options: PostgresOptions): Child {
  const settings = {
    listen_addresses: '127.0.0.1',
    port: String(options.port),
    unix_socket_directories: '',
    max_connections: '200',
    shared_buffers: '256MB',
    max_wal_size: '4GB',
    ...options.settings,
  };
  const flags = Object.entries(settings).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
  return Child.start({
    command: join(bin, 'postgres'),
    args: ['-D', options.directory, ...flags],
    logFile: `${options.directory}.log`,
    user: unprivilegedUser(),
    cwd: '/',
  });
}
