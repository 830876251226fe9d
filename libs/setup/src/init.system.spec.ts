import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { parseConnectionTargets } from '@metad/projection';
import pg from 'pg';
import { mergeSettingsFromAllSources } from '@metad/settings/sources.js';
import { configurationWarnings } from '@metad/settings/warnings.js';
import { readAndCheckConfiguration } from '@metad/settings/checked-configuration.js';
import { readKeyFile } from '@metad/settings/field-key-file.js';
import { runInit } from './init.js';

const FLAGS = {
  nodes: 'n1=a.example.org,n2=[fd00::2]:8443,n3',
  namespace: 'prod',
  broker: 'tls://nats-1:4222,tls://nats-2',
  database: 'postgres://db-1,db-2:5433/metad',
  backup: 's3://backups/metad',
};

let root;
beforeEach(() => void (root = mkdtempSync(join(tmpdir(), 'metad-init-'))));
afterEach(() => rmSync(root, { recursive: true }));

function init(flags = {}, folder = 'setup') {
  const pairs = Object.entries({ ...FLAGS, root, ...flags });
  return runInit([join(root, folder), ...pairs.map(([name, value]) => `--${name}=${value}`)]);
}

const read = (path, folder = 'setup') => readFileSync(join(root, folder, path), 'utf8');
const files = () =>
  readdirSync(join(root, 'setup'), { recursive: true }).filter((path) =>
    statSync(join(root, 'setup', path)).isFile(),
  );

/** Returns the variables that a shell reads from an environment file. */
function source(path) {
  const script = '. "$0"; /usr/bin/env';
  const text = execFileSync('/bin/sh', ['-ac', script, join(root, 'setup', path)], {
    env: {},
    encoding: 'utf8',
  });
  return Object.fromEntries(
    text
      .trimEnd()
      .split('\n')
      .map((line) => line.split(/=(.*)/, 2)),
  );
}

/** Runs a node's script, with stand-ins for the programs that need root. */
function install(folder = 'setup') {
  const script = 'useradd() { :; }; chown() { :; }; . "$0"';
  execFileSync('/bin/sh', ['-c', script, join(root, folder, 'nodes/n1/install.sh')], {
    stdio: 'pipe',
  });
}

const secretsOf = (folder) =>
  [
    ...['node-secret', 'field-keys', 'node.nk', 'jobs.nk'].map((name) =>
      read(`nodes/n1/metad/${name}`, folder),
    ),
    ...['admin/admin.nk', 'admin/dashboard-token', 'monitoring/metad-token'].map((path) =>
      read(path, folder),
    ),
    ...['application.env', 'nodes/n1/metad/database-url'].map(
      (path) => /:(\w+)@/.exec(read(path, folder))[1],
    ),
  ].map((secret) => secret.trim());

it('writes settings that a node accepts without a warning', () => {
  expect(init().isDone).toBe(true);
  cpSync(join(root, 'setup/nodes/n2/metad'), join(root, 'etc/metad'), { recursive: true });
  const { environment, warnings } = mergeSettingsFromAllSources(
    {},
    source('nodes/n2/metad/n2.env'),
  );
  expect([...warnings, ...configurationWarnings(environment)]).toEqual([]);
  const configuration = readAndCheckConfiguration(environment);
  expect(configuration).toMatchObject({
    node: 'n2',
    members: ['n1', 'n2', 'n3'],
    http: { host: '127.0.0.1', port: 8443 },
  });
  expect(environment.METAD_GATHERED_NAMESPACES).toBe('*');
  expect(environment.DATABASE_URL).toMatch(
    /^postgres:\/\/metad:\w{48}@db-1,db-2:5433\/metad\?sslmode=verify-full$/,
  );
  expect(readKeyFile(configuration.fieldKeysFile)).toHaveLength(1);
});

it('generates fresh secrets, prints none, and keeps them in files of mode 600', () => {
  const printed = JSON.stringify([init(), init({}, 'other')]);
  const secrets = secretsOf('setup');
  expect(new Set([...secrets, ...secretsOf('other')]).size).toBe(18);
  const hasSecret = (text) => secrets.some((secret) => text.includes(secret));
  expect([hasSecret(printed), hasSecret(read('database.sql'))]).toEqual([false, false]);
  const modes = files()
    .filter((path) => hasSecret(read(path)))
    .map((path) => statSync(join(root, 'setup', path)).mode & 0o777);
  expect(new Set(modes)).toEqual(new Set([0o600]));
});

it('writes into an empty folder, and leaves any other as it is', () => {
  mkdirSync(join(root, 'setup'));
  expect(init().isDone).toBe(true);
  const before = files().map((path) => read(path));
  expect(init()).toMatchObject({ isDone: false, text: expect.stringContaining('not empty') });
  expect(files().map((path) => read(path))).toEqual(before);
});

it('installs the same set-up twice, but never replaces the keys of another', () => {
  init();
  init({}, 'other');
  install();
  install();
  expect(() => install('other')).toThrow('exists and differs, so nothing was installed');
  expect(read('field-keys', 'etc/metad')).toBe(read('nodes/n1/metad/field-keys'));
});

it("keeps the operator's text as text", () => {
  const odd = 'a b"\'$(id)`id`\\;%i*é';
  const [backup, name] = [join(root, odd), encodeURIComponent(odd)];
  init({ backup, database: `postgres://${name}@db/${name}`, namespace: '1e3' });
  expect(source('nodes/n1/metad/jobs.conf').METAD_BACKUP).toBe(backup);
  install();
  expect(existsSync(backup)).toBe(true);
  const quoted = `"${odd.replace('"', '""')}"`;
  expect(read('database.sql')).toContain(`CREATE DATABASE ${quoted} OWNER ${quoted} `);
  const [{ config }] = parseConnectionTargets(read('nodes/n1/metad/database-url').trim());
  expect(new pg.Client(config)).toMatchObject({ user: odd, database: odd });
  expect(JSON.parse(read('admin/metad.json')).namespace).toBe('1e3');
});

it('warns of choices that are unsafe in production', () => {
  const { warnings } = init({ nodes: '1', broker: 'nats://nats-1' });
  expect(warnings.join('\n')).toMatch(/fewer than three.*\n.*unencrypted\n.*--https-cert/);
});

it.each([
  [{ nodes: '', backup: '' }, 'missing: --nodes, --backup'],
  [{ node: 'n1' }, "Unknown option '--node'"],
  [{ nodes: 'n1,n1=b' }, 'the name n1 twice'],
  [{ nodes: 'n1=a,n2=a' }, 'port 8080 of a twice'],
  [{ nodes: '../n1' }, 'the name "../n1" in --nodes must be'],
  [{ nodes: 'n1=a:65000' }, 'a port up to 64535'],
  [{ nodes: '16' }, '1 to 15 nodes'],
  [{ namespace: 'a.>' }, '--namespace must be'],
  [{ namespace: '_all' }, '--namespace must begin with'],
  [{ broker: 'tls://u:hunter2@nats' }, '--broker must have no credentials'],
  [{ broker: 'http://nats' }, '--broker must be URLs'],
  [{ database: 'postgres://u:hunter2@db/a' }, '--database must have no password'],
  [{ database: 'postgres://db/a?password=hunter2' }, '--database must have no password'],
  [{ database: 'postgres://u:hunter2/x@db/a' }, '--database must'],
  [{ database: 'postgres://db/a?sslmode=yes' }, 'sslmode must be one of'],
  [{ database: 'postgres://db/a%0Ab' }, 'no control characters'],
  [{ database: 'db-1' }, '--database must be a URL'],
  [{ backup: 'backups' }, '--backup must be an absolute path'],
  [{ backup: '/a\nB=c' }, '--backup must have no control characters'],
  [{ root: '/a b' }, '--root must be'],
  [{ ca: '/missing.pem' }, '--ca /missing.pem cannot be used'],
  [{ 'https-cert': 'a.crt' }, 'must be given together'],
])('rejects %j and writes nothing', (flags, message) => {
  const { isDone, text } = init(flags);
  expect([isDone, text, readdirSync(root)]).toEqual([false, expect.stringContaining(message), []]);
  expect(text).not.toContain('hunter2');
});

it('rejects a file without a certificate', () => {
  writeFileSync(join(root, 'ca.pem'), 'hello');
  expect(init({ ca: join(root, 'ca.pem') }).text).toContain('has no certificate in PEM format');
});
