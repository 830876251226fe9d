import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { parseEnv } from 'node:util';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { possibleDataFolders } from '../../../tools/dev-cluster/postgres/unprivileged-user.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { LauncherUnderTest } from '../../fixtures/launcher.js';
import { describeWith, missingPostgres } from '../../fixtures/needs.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { testPort } from '../../fixtures/ports.js';
import { execute } from '../../fixtures/test-database.js';

const KIND = `kind: note
key: [name]
about: A note
fields:
  text: { type: text }
`;
const note = (name: string) =>
  `kind: note\nnamespace: prod\ndata: { name: ${name}, text: hello }\n`;
const REAL_NODES = { METAD_NODE_PROGRAM: undefined };
const NO_TABLES = { DATABASE_URL: '' };

let folder: string;
let ports: string[];
let runs: LauncherUnderTest[];

const at = (path: string) => join(folder, path);
const read = (path: string) => readFileSync(at(path), 'utf8');
const databaseUrl = () => parseEnv(read('.env'))['DATABASE_URL'] ?? '';
const names = async (url: string) =>
  (await execute(url, 'SELECT name FROM metad.note ORDER BY 1')).map((row) => row['name']);

function write(path: string, text: string) {
  mkdirSync(dirname(at(path)), { recursive: true });
  writeFileSync(at(path), text);
  return at(path);
}

function launch(flags: string[], env: NodeJS.ProcessEnv = {}) {
  const common = ['--data', at('data'), '--nodes', '1', '--partitions', '1', '--spread', ...ports];
  const given = { NATS_URL: undefined, DATABASE_URL: undefined, ...env };
  const run = new LauncherUnderTest([...common, ...flags], given);
  runs.push(run);
  return run;
}

async function start(flags: string[], env?: NodeJS.ProcessEnv) {
  const run = launch(flags, env);
  await run.says(/Ctrl-C drains/);
  return run;
}

async function refusal(flags: string[], env: NodeJS.ProcessEnv = NO_TABLES) {
  const run = launch(flags, env);
  expect(await run.exited()).toBe(1);
  expect(run.text).not.toContain('metad ready');
  return run.text;
}

const expectNotes = (url: string, expected: string[]) =>
  eventually(`the notes are ${expected.join()}`, async () => {
    expect(await names(url)).toEqual(expected);
    return true;
  });

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'metad-reset-'));
  chmodSync(folder, 0o711);
  ports = ['--http-port', String(await testPort()), '--nats-port', String(await testPort())];
  runs = [];
});
afterEach(async () => {
  for (const run of runs) await run.stop();
  for (const path of [...possibleDataFolders(at('data/postgres')), folder])
    rmSync(path, { recursive: true, force: true });
});

async function restartAndReset(database: string) {
  write('.env', '# mine\nPORT=3000\n');
  write('config/a-record.yaml', note('seed'));
  write('config/kind.yaml', KIND);
  const flags = ['--database', database, '--write-env', at('.env'), '--apply', at('config')];
  const first = await start([...flags, '--apply', write('old.yaml', note('old'))], REAL_NODES);
  expect(first.text).toMatch(/prod\/old created[^]*metad ready/);
  expect(first.text).toContain(`Database: DATABASE_URL is in ${at('.env')}\n`);
  const [variables, keys, url] = [read('.env'), read('data/field-keys'), databaseUrl()];
  expect(variables).toBe(
    `# mine\nPORT=3000\nNATS_URL=nats://127.0.0.1:${ports[3]}\nDATABASE_URL=${url}\n`,
  );
  await execute(url, 'CREATE TABLE public.mine (id int)');
  await first.stop();

  // The user's shell may hold the application's URL, which does not name a database of the user's.
  const second = await start(flags.slice(2), { ...REAL_NODES, DATABASE_URL: url });
  expect(read('.env')).toBe(variables);
  await expectNotes(url, ['old', 'seed']);
  await second.stop();

  const third = await start([...flags, '--reset', '--yes'], REAL_NODES);
  expect(third.text).toMatch(/--reset removes\n[^]*with the tables that you created/);
  expect([read('.env'), read('data/field-keys')]).toEqual([variables, keys]);
  await expectNotes(url, ['seed']);
  expect(await execute(url, "SELECT to_regclass('public.mine') AS t")).toEqual([{ t: null }]);
}

describe('the launcher on PGlite', () => {
  it('keeps the URL across a restart and a reset', () => restartAndReset('pglite'));
});

describeWith(missingPostgres(), 'the launcher on PostgreSQL', () => {
  // As root, the launcher then keeps PostgreSQL's files under /var/tmp.
  it('keeps the URL across a restart and a reset, also in a private folder', () => {
    chmodSync(folder, 0o700);
    return restartAndReset('postgres');
  });

  it('moves to another port if the former one is taken', async () => {
    const taken = await testPort();
    const server = createServer().listen(taken, '127.0.0.1');
    await once(server, 'listening');
    write('data/database-port', `${taken}\n`);
    const run = await start(['--write-env', at('.env')]).finally(() => server.close());
    const { port } = new URL(databaseUrl());
    expect(run.text).toContain(`port ${taken} is in use, so the database moves to port ${port}`);
    expect(read('data/database-port')).toBe(`${port}\n`);
    expect(await execute(databaseUrl(), 'SELECT 1 AS one')).toEqual([{ one: 1 }]);
  });

  it("replaces only the removed cluster's tables in the user's own database", async () => {
    const postgres = await OwnPostgres.start();
    try {
      const { url } = postgres;
      const env = { ...REAL_NODES, DATABASE_URL: url };
      const kind = ['--apply', write('kind.yaml', KIND)];
      const first = await start([...kind, '--apply', write('old.yaml', note('old'))], env);
      await expectNotes(url, ['old']);
      await execute(url, 'CREATE TABLE public.mine AS SELECT 1 AS id');
      await first.stop();

      const second = await start(['--reset', '--yes'], env);
      expect(second.text).toContain('recreateTables');
      expect(second.text).not.toContain('metactl schema adopt');
      expect(await execute(url, "SELECT * FROM metad.history WHERE kind = 'note'")).toEqual([]);
      expect(await execute(url, "SELECT to_regclass('metad.note') AS t")).toEqual([{ t: null }]);
      expect(await execute(url, 'SELECT * FROM public.mine')).toEqual([{ id: 1 }]);
      await second.stop();

      const third = await start([...kind, '--apply', write('new.yaml', note('new'))], env);
      await expectNotes(url, ['new']);
      await third.stop();

      // The tables now belong to a cluster that was lost, not reset.
      rmSync(at('data/n1'), { recursive: true });
      const refused = launch(['--reset', '--yes'], env);
      expect(await refused.exited()).toBe(1);
      expect(refused.text).toMatch(/no new cluster is founded: .* holds the tables of cluster/);
      expect(await names(url)).toEqual(['new']);
    } finally {
      for (const run of runs) await run.stop();
      await postgres.close();
    }
  });
});

describe('--reset', () => {
  it('removes nothing while the cluster runs, without consent, or with a bad flag', async () => {
    const run = await start([], NO_TABLES);
    write('data/n1/old', '');
    const reset = ['--reset', '--yes'];
    expect(await refusal(reset)).toContain(`in use by process ${run.pid} on`);
    await run.stop();
    expect(await refusal(['--reset'])).toMatch(/data\/n1\n[^]*Pass --yes to confirm/);
    expect(await refusal([...reset, '--apply', at('none')])).toContain('no such file or folder');
    expect(await refusal([...reset, '--write-env', folder])).toContain('the path is a folder');
    const keys = { ...NO_TABLES, METAD_FIELD_KEYS_FILE: write('data/n1/keys', '') };
    expect(await refusal(reset, keys)).toContain(`${at('data/n1/keys')} would be removed`);
    write('data/n1/saved/backup.json', '{}');
    expect(await refusal(reset)).toContain(`the backup ${at('data/n1/saved')} would be removed`);
    expect(existsSync(at('data/n1/old'))).toBe(true);
  });

  it('refuses while a node runs without its launcher', async () => {
    const run = await start([], { ...NO_TABLES, ...REAL_NODES });
    rmSync(at('data/launcher.lock'));
    const holder = `in use by process ${read('data/n1/pid').trim()}`;
    expect(await refusal(['--reset', '--yes'])).toContain(holder);
    expect(await run.stop()).toBe(0);
  });

  it("keeps backups, keys and the user's files, and completes an interrupted reset", async () => {
    await (await start([], NO_TABLES)).stop();
    const kept = [
      'backup-before-raise-1/backup.json',
      'backups/a/backup.json',
      'n7/notes',
      'n8.env',
    ]
      .concat('n9.log', 'postgres/cluster/mine', 'pglite/cluster/mine')
      .map((path) => write(`data/${path}`, 'mine'));
    const removed = ['n1/old', 'n1.log.1', 'former-layout-1/n1/identity'].map((path) =>
      write(`data/${path}`, ''),
    );
    const secrets = [read('data/field-keys'), read('data/node-secret')];
    write('data/reset-unfinished', '');
    expect(await refusal([])).toContain('was interrupted; start with --reset');
    await start(['--reset', '--yes'], NO_TABLES);
    expect([...kept, ...removed].filter((path) => existsSync(path))).toEqual(kept);
    expect([read('data/field-keys'), read('data/node-secret')]).toEqual(secrets);
  });
});

describe('--apply', () => {
  it('keeps a seeded record that a command has changed, and creates a new one', async () => {
    const env = { ...NO_TABLES, ...REAL_NODES };
    const kind = KIND.replace('type: text', 'type: text, commandsOnly: true');
    const commands = `commands: { SignNote: { about: Signs a note, set: { text: "'signed'" }, event: NoteSigned } }`;
    const seed = `${kind}${commands}\n---\n${note('a')}`;
    const metactl = (line: string) =>
      runMetactl(`nats://127.0.0.1:${ports[3]}`, [...line.split(' '), '-n', 'prod']);
    const first = await start(['--apply', write('seed.yaml', seed)], env);
    expect(await metactl('cmd SignNote --set name=a')).toMatchObject({ code: 0 });
    await first.stop();

    const second = await start(['--apply', write('seed.yaml', `${seed}---\n${note('b')}`)], env);
    expect(second.text).toMatch(/prod\/a skipped, because it exists[^]*prod\/b created/);
    expect((await metactl('get note a')).out).toContain('signed');
  });

  it('names the place of an error, and stops the cluster', async () => {
    const file = write('bad.yaml', `${KIND}---\n${note('a').replace('hello', '5')}`);
    const text = await refusal(['--apply', file], { ...NO_TABLES, ...REAL_NODES });
    expect(text).toMatch(/bad\.yaml:9:\d+ +data\.text/);
    expect(text).toContain(`metad: cannot apply ${file}`);
    expect(existsSync(at('data/launcher.lock'))).toBe(false);
  });
});
