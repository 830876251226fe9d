import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { chmod, mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { startBroker } from '../../../tools/dev-cluster/index.js';
import { eventually } from '../../fixtures/eventually.js';
import { LauncherUnderTest, fakeNodeProgram } from '../../fixtures/launcher.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { OwnPglite } from '../../fixtures/own-pglite.js';
import { testPort } from '../../fixtures/ports.js';

let folder: string;
let launcher: LauncherUnderTest;

let httpPort: number;
let natsPort: number;
const ports = () => ['--http-port', String(httpPort), '--nats-port', String(natsPort)];

function launch(
  args: readonly string[] = ['--nodes', '1'],
  env: NodeJS.ProcessEnv = {},
): LauncherUnderTest {
  const given = { NATS_URL: undefined, DATABASE_URL: '', ...env };
  launcher = new LauncherUnderTest([...ports(), '--data', folder, '--spread', ...args], given);
  return launcher;
}

/** Lists the processes whose command line or environment contains this test's folder. */
async function left(): Promise<string[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
  const found = pids.map(async (pid) => {
    if (Number(pid) === process.pid) return '';
    const command = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    const environment = await readFile(`/proc/${pid}/environ`, 'utf8').catch(() => '');
    return `${command}${environment}`.includes(folder) ? command.replaceAll('\0', ' ') : '';
  });
  return (await Promise.all(found)).filter((command) => command !== '');
}

/** The process id of n1, once the cluster is ready. */
async function firstNode(run: LauncherUnderTest): Promise<number> {
  const [, file = ''] = await run.says(/kill -9 \$\(cat (\S+)\)/);
  return Number(await readFile(file, 'utf8'));
}

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'metad-launch-'));
  await chmod(folder, 0o711);
  [httpPort, natsPort] = [await testPort(), await testPort()];
});
afterEach(async () => {
  await launcher.stop();
  await rm(folder, { recursive: true, force: true });
});

describe('npm start', () => {
  it('starts a cluster, prints one ready line, and leaves nothing running after Ctrl-C', async () => {
    const run = launch(['--partitions', '4'], { DATABASE_URL: undefined });
    await run.says(/Ctrl-C drains/);
    const said = run.text.match(/^metad ready .*$/gm) ?? [];
    expect(said).toHaveLength(1);
    const [, http = '', rest] = /^metad ready {2}http=(\S+) {2}(.*)$/.exec(said[0] ?? '') ?? [];
    expect(rest).toBe(`nats=nats://127.0.0.1:${natsPort}  nodes=n1,n2,n3  partitions=4`);
    const taken = http.split(',').map((url) => Number(new URL(url).port));
    expect(taken[0]).toBe(httpPort);
    expect([...new Set(taken)].sort((a, b) => a - b)).toEqual(taken);
    expect(taken).toHaveLength(3);
    const running = await left();
    expect(running.filter((line) => line.includes('fake-node'))).toHaveLength(3);
    expect(running.some((line) => line.includes('bin/postgres'))).toBe(true);
    run.signal('SIGINT');
    expect(await run.exited()).toBe(0);
    expect(run.text).toMatch(/nothing is left running/);
    expect(await left()).toEqual([]);
    expect(await readFile(join(folder, 'n2.log'), 'utf8')).toMatch(/"msg":"drained"/);
  });

  it('lets flags select the embedded broker and PGlite, overriding the environment', async () => {
    const flags = ['--nodes', '1', '--broker', 'embedded', '--database', 'pglite'];
    const run = launch(flags, { NATS_URL: `nats://127.0.0.1:${await testPort()}` });
    await run.says(/metad ready/);
    expect(run.text).toContain(`metad: embedded broker at nats://127.0.0.1:${natsPort}\n`);
    expect(run.text).toContain(`metad: PGlite in ${join(folder, 'pglite')}\n`);
    expect((await left()).some((line) => line.includes('pglite/main.js'))).toBe(true);
    run.signal('SIGKILL');
    await eventually('PGlite has ended too', async () => (await left()).length === 0);
  });

  it('rejects a NATS_SERVER that cannot be run, and shows why a server fails to start', async () => {
    const program = join(folder, 'broken-server');
    const missing = launch(undefined, { NATS_SERVER: program });
    expect(await missing.exited()).toBe(1);
    expect(missing.text).toContain(`NATS_SERVER is ${program}, but`);
    const script = '#!/bin/sh\n[ "$1" = --version ] || { echo no memory; exit 3; }\n';
    await writeFile(program, script, { mode: 0o755 });
    const broken = launch(undefined, { NATS_SERVER: program });
    expect(await broken.exited()).toBe(1);
    expect(broken.text).toContain('nats-server did not start (exit code 3):\nno memory');
  });

  it('is ready only when every node has answered a list', async () => {
    const env = { DATABASE_URL: 'postgres://unused', FAKE_SLOW_LISTS: 'n2' };
    const run = launch(['--nodes', '2'], env);
    await run.says(/metad ready/);
    await run.stop();
    const log = await readFile(join(folder, 'n2.log'), 'utf8');
    expect(log.match(/(?<=list )\w+/g)).toEqual(['failed', 'failed', 'failed', 'answered']);
  });

  it('reports that it is waiting for an unreachable database, and is ready once it is up', async () => {
    const port = await testPort();
    const DATABASE_URL = `postgres://postgres:sesame@127.0.0.1:${port}/postgres`;
    const run = launch(undefined, { METAD_NODE_PROGRAM: undefined, DATABASE_URL });
    await run.says(/no new cluster is founded: the database of n1 cannot be checked.*ECONNREFUSED/);
    expect(run.text).not.toMatch(/metad ready|sesame/);
    const database = await OwnPglite.start({ port });
    await run.says(/metad ready/).finally(() => database.close());
  });

  it('takes the next port when one is taken', async () => {
    const taken = [httpPort, natsPort];
    const servers = taken.map((port) => createServer().listen(port, '127.0.0.1'));
    const run = launch(['--nodes', '1']);
    const ready = await run.says(/metad ready {2}http=(\S+) {2}nats=(\S+)/);
    // The next port may also be in use by chance, in which case a later one is taken.
    for (const [at, url] of ready.slice(1).entries()) {
      const skipped = Number(new URL(url).port) - (taken[at] ?? 0);
      expect(skipped).toBeGreaterThanOrEqual(1);
      expect(skipped).toBeLessThan(200);
    }
    for (const server of servers) server.close();
  });

  it('restarts a killed node and reports the restart', async () => {
    const run = launch();
    const pid = await firstNode(run);
    process.kill(pid, 'SIGKILL');
    await run.says(/n1 \(process \d+\) ended: SIGKILL; it starts again in 3 s/);
    const back = await run.says(
      new RegExp(`n1 is back \\(process (\\d+)\\): http://127\\.0\\.0\\.1:${httpPort}`),
    );
    expect(Number(back[1])).not.toBe(pid);
    expect(await firstNode(run)).toBe(Number(back[1]));
  });

  it('leaves a killed node down with --no-restart, and prints how to start it', async () => {
    const run = launch(['--nodes', '1', '--no-restart']);
    process.kill(await firstNode(run), 'SIGKILL');
    const [, file] = await run.says(/start it again with: node --env-file=(\S+) \S+/);
    const settings = await readFile(file ?? '', 'utf8');
    expect(settings).toMatch(/^METAD_NODE="n1"$/m);
    const [, keys] = await run.says(/Keys of secret fields: (\S+)\n/);
    expect(settings).toContain(`METAD_FIELD_KEYS_FILE="${keys}"`);
  });

  it('kills nodes that are still draining at the second Ctrl-C', async () => {
    const run = launch(['--nodes', '1'], { FAKE_DEAF: 'n1' });
    await run.says(/Ctrl-C drains/);
    run.signal('SIGINT');
    await run.says(/SIGINT: draining/);
    // An immediate second SIGINT counts as the first, because npm forwards the same signal.
    await eventually('it is taken for another', () => {
      run.signal('SIGINT');
      return run.text.includes('SIGINT again: stopping at once');
    });
    expect(await run.exited()).toBe(0);
    expect(await left()).toEqual([]);
  });

  it('stops cleanly while it is still starting', async () => {
    const run = launch(undefined, { DATABASE_URL: undefined });
    await eventually('it begins with the database', () => existsSync(join(folder, 'postgres')));
    run.signal('SIGTERM');
    await run.exited();
    expect(await left()).toEqual([]);
  });

  it('prints the error of a node that cannot start, and exits', async () => {
    const run = launch(['--nodes', '2'], { FAKE_FAIL: 'n2' });
    expect(await run.exited()).toBe(1);
    expect(run.text).toMatch(/n2 ended before it was ready[^]*METAD_ELECTION_MS must be larger/);
    expect(await left()).toEqual([]);
  });

  it('rejects a folder in use, and reuses the folder of a killed launcher', async () => {
    const first = launch();
    const pid = await firstNode(first);
    const second = new LauncherUnderTest(['--data', folder], { DATABASE_URL: '' });
    expect(await second.exited()).toBe(1);
    expect(second.text).toMatch(/another launcher runs in .* in use by process \d+/);
    first.signal('SIGKILL');
    await first.exited();
    await eventually('its node has ended too', () => !isAlive(pid));
    await launch().says(/metad ready/);
  });

  it('stops when npm receives SIGTERM, even with a shell between them', async () => {
    const args = ['start', '--', ...ports(), '--data', folder, '--nodes', '1'];
    const env = { ...process.env, METAD_NODE_PROGRAM: fakeNodeProgram, DATABASE_URL: '' };
    const npm = spawn('npm', args, { env, stdio: ['ignore', 'pipe', 'ignore'] });
    let text = '';
    npm.stdout.on('data', (chunk: Buffer) => (text += chunk.toString()));
    while (!text.includes('Ctrl-C drains')) await once(npm.stdout, 'data');
    npm.kill('SIGTERM');
    await once(npm, 'exit');
    expect(await left()).toEqual([]);
  });

  it('names a flag with an invalid value', async () => {
    const run = launch(['--nodes', 'three']);
    expect(await run.exited()).toBe(1);
    expect(run.text).toMatch(/--nodes must be a whole number from 1 to 15, not "three"/);
  });

  it('hides broker passwords, and accepts spaces between broker URLs', async () => {
    const broker = await startBroker({ port: natsPort });
    const away = `127.0.0.1:${natsPort + 1}`;
    const url = `nats://ops:sesame-opens@127.0.0.1:${natsPort}, ${away}`;
    const run = launch(['--nodes', '1'], { NATS_URL: url, DATABASE_SCHEMA: '' });
    await run.says(/Ctrl-C drains/);
    const shown = `nats://ops:***@127.0.0.1:${natsPort},${away}`;
    expect(run.text).toContain(`broker at ${shown}`);
    expect(run.text).toContain(`  nats=${shown}  nodes=n1  `);
    expect(run.text).not.toContain('sesame');
    await run.stop();
    await broker.close();
  });

  it('authenticates to the broker with the same credentials as the nodes', async () => {
    const broker = await startBroker({ port: natsPort });
    const run = launch(['--nodes', '1'], { NATS_URL: broker.url, NATS_NKEY: '/nowhere/ops.nk' });
    await run.says(/cannot use the credentials in \/nowhere\/ops\.nk/);
    expect(await run.exited()).toBe(1);
    await broker.close();
  });
});

describeWith(missingNatsServer(), 'npm start with nats-server installed', () => {
  async function serverPid(): Promise<number> {
    const log = await readFile(join(folder, 'nats-server.log'), 'utf8');
    return Number([...log.matchAll(/^\[(\d+)\].*Server is ready/gm)].at(-1)?.[1]);
  }

  it.each(['SIGINT', 'SIGKILL'] as const)('runs it on loopback until %s', async (signal) => {
    const run = launch();
    await run.says(/metad ready/);
    expect(run.text).toContain(`metad: nats-server at nats://127.0.0.1:${natsPort}\n`);
    expect(await readFile(join(folder, 'nats-server.log'), 'utf8')).toContain(
      `Listening for client connections on 127.0.0.1:${natsPort}`,
    );
    const pid = await serverPid();
    expect(isAlive(pid)).toBe(true);
    run.signal(signal);
    await eventually('nats-server has ended', () => !isAlive(pid));
  });

  it('restarts nats-server when it dies', async () => {
    const run = launch();
    await run.says(/metad ready/);
    process.kill(await serverPid(), 'SIGKILL');
    await run.says(/nats-server ended \(SIGKILL\); restarting it[^]*nats-server is running again/);
    const pid = await serverPid();
    expect(await run.stop()).toBe(0);
    expect(isAlive(pid)).toBe(false);
  });
});

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
