import { chmod, mkdir, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { startPostgres, type RunningPostgres } from '../../../tools/dev-cluster/index.js';
import { isProcessAlive } from '../../../tools/dev-cluster/postgres/postmaster.js';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { execute } from '../../fixtures/test-database.js';

let folder: string;
let running: RunningPostgres[] = [];

/** Starts PostgreSQL. Most tests share one data directory, so it is initialized only once. */
async function start(dataDir = join(folder, 'pg')): Promise<RunningPostgres> {
  const postgres = await startPostgres({ dataDir });
  running.push(postgres);
  return postgres;
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'metad-pg-'));
  await chmod(folder, 0o711);
});
afterEach(async () => {
  await Promise.all(running.map((postgres) => postgres.stop()));
  running = [];
});
afterAll(() => rm(folder, { recursive: true, force: true }));

describe('a PostgreSQL server managed by the launcher', () => {
  it('starts from nothing, keeps its data over a restart, and leaves no process', async () => {
    const first = await start();
    await execute(first.url, 'CREATE TABLE kept (n int)');
    await execute(first.url, 'INSERT INTO kept VALUES (7)');
    await first.stop();
    expect(isProcessAlive(first.pid)).toBe(false);
    const second = await start();
    expect(await execute(second.url, 'SELECT n FROM kept')).toEqual([{ n: 7 }]);
  });

  it('listens only on loopback and requires its generated password', async () => {
    const postgres = await start();
    expect(await execute(postgres.url, 'SHOW listen_addresses')).toEqual([
      { listen_addresses: '127.0.0.1' },
    ]);
    const wrong = postgres.url.replace(/:[^:@]+@/, ':guessed@');
    await expect(execute(wrong, 'SELECT 1')).rejects.toThrow(/password authentication failed/);
    const password = await stat(join(postgres.folder, 'password'));
    expect(password.mode & 0o077).toBe(0);
  });

  it('stops when its launcher is killed, or at the next start at the latest', async () => {
    const code = `
      const { startPostgres } = await import(${JSON.stringify(modulePath())});
      const pg = await startPostgres({ dataDir: ${JSON.stringify(join(folder, 'pg'))} });
      console.log('started', pg.pid);
      setInterval(() => undefined, 1000);`;
    const launcher = new ProcessUnderTest('--input-type=module', ['-e', code], process.env);
    const orphan = Number((await launcher.says(/started (\d+)\n/))[1]);
    expect(isProcessAlive(orphan)).toBe(true);
    launcher.signal('SIGKILL');
    await launcher.exited();
    const next = await start();
    // The orphaned server may have released its files but not yet exited.
    await eventually('the orphan has ended', () => !isProcessAlive(orphan));
    expect(await execute(next.url, 'SELECT 1 AS one')).toEqual([{ one: 1 }]);
  });

  it('does not take over a server whose launcher is still running', async () => {
    const first = await start();
    await writeFile(join(first.folder, 'owner.pid'), String(process.ppid));
    await expect(startPostgres({ dataDir: join(folder, 'pg') })).rejects.toThrow(/is in use/);
    expect(await execute(first.url, 'SELECT 1 AS one')).toEqual([{ one: 1 }]);
  });

  it('starts despite a stale pid file whose pid now belongs to another process', async () => {
    const first = await start();
    const pidFile = join(first.folder, 'cluster', 'postmaster.pid');
    const text = await readFile(pidFile, 'utf8');
    await first.stop();
    await writeFile(pidFile, text.replace(/^\d+/, String(process.pid)));
    const second = await start();
    expect(second.pid).not.toBe(process.pid);
  });

  it('reports data of another PostgreSQL version, or moves it aside on request', async () => {
    const dataDir = join(folder, 'older');
    await (await start(dataDir)).stop();
    await writeFile(join(dataDir, 'cluster', 'PG_VERSION'), '9\n');
    await expect(start(dataDir)).rejects.toThrow(
      /was written by PostgreSQL 9, .*remove the folder/,
    );
    const moved: string[] = [];
    running.push(await startPostgres({ dataDir, onMovedAside: (_version, to) => moved.push(to) }));
    expect(moved).toEqual([expect.stringMatching(/cluster-9$/)]);
    expect(await readFile(join(moved[0], 'PG_VERSION'), 'utf8')).toBe('9\n');
  });

  it('stores its data elsewhere when its user cannot access the data directory', async () => {
    const closed = join(folder, 'closed');
    await mkdir(closed, { mode: 0o700 });
    const first = await start(join(closed, 'pg'));
    const isRoot = process.getuid?.() === 0;
    expect(first.folder.startsWith('/var/tmp/metad-')).toBe(isRoot);
    await execute(first.url, 'CREATE TABLE kept (n int)');
    await first.stop();
    const second = await start(join(closed, 'pg'));
    expect(await execute(second.url, 'SELECT count(*)::int AS n FROM kept')).toEqual([{ n: 0 }]);
    await second.stop();
    if (isRoot) await rm(second.folder, { recursive: true });
  });

  it('can be started twice side by side', async () => {
    const [one, two] = await Promise.all([start(), start(join(folder, 'other'))]);
    expect(one.port).not.toBe(two.port);
  });
});

function modulePath(): string {
  return new URL('../../../dist/tools/dev-cluster/index.js', import.meta.url).href;
}
