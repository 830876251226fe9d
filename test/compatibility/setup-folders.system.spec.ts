import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { pendingSchema } from '@metad/setup/pending-changes.js';
import { revisionsSchema } from '@metad/setup/revisions.js';
import { generateSeed } from '@metad/setup/secrets.js';
import { parseEnvironmentFile } from '@metad/settings/files/environment-file.js';
import { findStamp } from '@metad/settings/revision-stamp.js';
import { TestSetup } from '../fixtures/cli/setup-folder.js';
import { readGoldenJson } from './released-files.js';

// The golden file has three folders that `metad init` of release 0.8 wrote, without the alerts and the
// Grafana dashboard. Their secrets belong to no cluster.
const FOLDERS = JSON.parse(
  readFileSync(join(import.meta.dirname, 'golden/setup-folders-6ef675de.json'), 'utf8'),
);
// This one has a folder of release 0.9 with one node, without the same files.
const FOLDER_OF_0_9 = JSON.parse(
  readFileSync(join(import.meta.dirname, 'golden/setup-folder-00d3a63ff.json'), 'utf8'),
);

let folder: TestSetup;
beforeEach(() => void (folder = new TestSetup()));
afterEach(() => folder.close());

function unpack(files: Record<string, string>) {
  for (const [path, text] of Object.entries(files))
    folder.write(`setup/${path}`, text.replaceAll('/golden-root', folder.root));
}

const OFF = { METAD_FOUNDING_GUARD: 'off', METAD_BACKUP_MAX_AGE: 'none' };

const loginsOfBroker = () =>
  folder.read('setup/broker.conf').match(/\{ (nkey|user): .*?, permissions/g);

it.each(['secured', 'plain'])(
  'adopts the %s folder of release 0.8 with its secrets and settings',
  (name) => {
    unpack(FOLDERS[name]);
    const [logins, files] = [loginsOfBroker(), folder.readAll()];
    expect(() => folder.run('update')).toThrow('run metad setup adopt');
    const { changed, commands } = folder.run('adopt');
    expect(commands.at(-1)).toMatch(/^psql .* --set adopt=on$/);
    const isTemplate = (path) =>
      /^replaced\/|systemd\/|install|^broker.conf|^database.sql|grafana|alerts/.test(path);
    const settingsFiles = /\.env$|jobs\.conf$|^admin\/.*json$/;
    expect(changed.filter((path) => !isTemplate(path) && !settingsFiles.test(path))).toEqual([]);
    const strict = name === 'secured' && { NATS_TLS_STRICT_HOST: 'off' };
    for (const path of changed.filter((one) => !isTemplate(one) && settingsFiles.test(one))) {
      const isContext = path.endsWith('.json');
      const [before, after] = [files[path], folder.read(`setup/${path}`)].map((text) =>
        isContext ? JSON.parse(text) : parseEnvironmentFile(text),
      );
      const added = isContext ? { tls_strict_host: false } : strict;
      expect(after).toEqual({ ...before, ...added, ...(/^nodes.*env$/.test(path) && OFF) });
    }
    expect(folder.read('setup/setup.yaml')).not.toMatch(/FOUNDING_GUARD|MAX_AGE|STRICT_HOST/);
    expect(loginsOfBroker()).toEqual(logins);
    expect(folder.run('adopt').changed).toEqual([]);
  },
);

it('guards the founding in a new folder, and in an adopted one only on request', () => {
  const guardOf = (name) =>
    folder.readSettings(`${name}/nodes/n1/metad/n1.env`).METAD_FOUNDING_GUARD;
  folder.init({}, 'new');
  expect(guardOf('new')).toBe('on');
  unpack(FOLDERS.secured);
  folder.run('adopt');
  expect(guardOf('setup')).toBe('off');
  folder.run('update --founding-guard on');
  expect(guardOf('setup')).toBe('on');
});

// Releases 0.9 and 0.10 wrote the setting, so an operator got a spread cluster by editing the files.
it.each([
  ['', undefined],
  ['METAD_GATHERED_NAMESPACES=none\n', 'none'],
])('keeps a folder spread whose layout was replaced with %j', (line, setting) => {
  const path = 'setup/nodes/n1/metad/n1.env';
  unpack(FOLDER_OF_0_9);
  folder.replace(path, /^METAD_GATHERED_NAMESPACES=.*\n/m, line);
  folder.run('adopt');
  folder.run('update --backup-max-age 30h');
  expect(folder.readSettings(path).METAD_BACKUP_MAX_AGE).toBe('30h');
  expect(folder.readSettings(path).METAD_GATHERED_NAMESPACES).toBe(setting);
});

it('keeps the values of a spread cluster', () => {
  const path = 'setup/kubernetes/values.yaml';
  unpack(FOLDERS.kubernetes);
  folder.replace(path, /^gatheredNamespaces:.*\n(?: *- .*\n)*/m, '');
  folder.run('adopt');
  expect(parse(folder.read(path)).gatheredNamespaces ?? []).toEqual([]);
});

it('adopts the values and Secrets of release 0.8', () => {
  unpack(FOLDERS.kubernetes);
  const values = () => parse(folder.read('setup/kubernetes/values.yaml'));
  const before = values();
  expect(folder.run('adopt').changed).not.toContain('kubernetes/secrets.yaml');
  const lenient = { NATS_TLS_STRICT_HOST: 'off' };
  expect(values()).toEqual({
    ...before,
    settings: { ...before.settings, ...OFF, ...lenient },
    backup: { ...before.backup, settings: { ...before.backup.settings, ...lenient } },
  });
});

it("updates a machine that 0.8's script has installed, and keeps the settings of both", () => {
  unpack(FOLDERS.secured);
  const script = 'useradd() { :; }; chown() { :; }; . "$0"';
  execFileSync('/bin/sh', ['-c', script, join(folder.root, 'setup/nodes/n1/install.sh')]);
  folder.append('etc/metad/n1.env', 'METAD_ZONE=a\n');
  folder.append('setup/nodes/n1/metad/jobs.conf', 'METAD_BACKUP_SECRET=ours\n');
  folder.init({}, 'other');
  expect(() => folder.install({ folder: 'other' })).toThrow('belongs to another set-up');
  expect(folder.run('adopt --backup-max-age 26h').commands).toContain('systemctl restart metad@n1');
  folder.install();
  expect(folder.readAll('etc/systemd/system')).toEqual(folder.readAll('setup/nodes/n1/systemd'));
  expect(folder.readSettings('etc/metad/n1.env')).toMatchObject({
    METAD_ZONE: 'a',
    METAD_BACKUP_MAX_AGE: '26h',
    METAD_HTTP_HOST: '0.0.0.0',
  });
  expect(folder.readSettings('etc/metad/jobs.conf').METAD_BACKUP_SECRET).toBe('ours');
});

it('adopts a node whose folder was copied by hand', () => {
  const copied = Object.entries<string>(FOLDERS.secured)
    .filter(([path]) => path.startsWith('nodes/n1/'))
    .map(([path, text]) => [
      path.replaceAll('n1', 'n4'),
      text.replace(/(?<=NODE=|metad\/)n1/g, 'n4'),
    ]);
  unpack({ ...FOLDERS.secured, ...Object.fromEntries(copied) });
  expect(() => folder.run('adopt')).toThrow(
    'one target for each node, in the order n1, n2, n3, n4',
  );
  folder.append('setup/monitoring/prometheus.yml', '          - metad-4.example.org:9080\n');
  folder.run('adopt');
  expect(parse(folder.read('setup/setup.yaml'))).toMatchObject({
    initialMembers: ['n1', 'n2', 'n3'],
    nodes: [{}, {}, { httpPort: 8443 }, { name: 'n4', host: 'metad-4.example.org' }],
  });
});

it('keeps a user that was spliced into the file of the broker', () => {
  unpack(FOLDERS.secured);
  const addGateway = (app) => `${app}\n      ${app.replace('"app"', '"gateway"')}`;
  folder.write(
    'setup/broker.conf',
    folder.read('setup/broker.conf').replace(/\{ user: "app".*?\} \}/s, addGateway),
  );
  folder.run('adopt');
  folder.run('rotate application:app');
  folder.run('rotate application:app --step 2');
  expect(folder.read('setup/broker.conf').match(/(?<=user: ")[\w.]+/g)).toEqual([
    'app.2',
    'gateway',
  ]);
});

it('gives the database a private authority and the broker the public ones', () => {
  unpack(FOLDERS.secured);
  folder.run('adopt');
  folder.write('ca.pem', folder.read('setup/admin/ca.pem'));
  folder.run(
    `update --ca public --database-ca ${folder.root}/ca.pem --https-ca ${folder.root}/ca.pem`,
  );
  expect(
    Object.keys(folder.readAll()).filter((path) => /ca\.pem$/.test(path) && !/n[23]/.test(path)),
  ).toEqual(['monitoring/metad-ca.pem', 'nodes/n1/metad/database-ca.pem']);
  expect(folder.read('setup/nodes/n1/metad/database-url')).toMatch(
    /sslrootcert=\S+\/etc\/metad\/database-ca.pem$/m,
  );
  for (const path of ['nodes/n1/metad/n1.env', 'nodes/n1/metad/jobs.conf', 'admin/metad.json'])
    expect(folder.read(`setup/${path}`)).not.toContain('ca.pem');
  expect(() => folder.run('add-node n4=other.example.com')).toThrow(
    'not valid for other.example.com',
  );
});

it('does not choose between two keys of the nodes', () => {
  unpack({ ...FOLDERS.secured, 'nodes/n2/metad/node.nk': generateSeed() });
  expect(() => folder.run('adopt')).toThrow(
    'nodes/n1/metad/node.nk and nodes/n2/metad/node.nk differ',
  );
});

it('replaces the scripts of release 0.9 without taking them for edits, and updates its machine', () => {
  unpack(FOLDER_OF_0_9);
  folder.install();
  const { text, changed } = folder.run('rotate node-key');
  expect(changed).toEqual(expect.arrayContaining(['install-broker.sh', 'nodes/n1/install.sh']));
  expect(text).not.toMatch(/edits|replaced/);
  expect(folder.install()).toContain('Updated the files of node n1');
  expect(folder.readAll('etc/metad')).toMatchObject(folder.readAll('setup/nodes/n1/metad'));
  expect(folder.run('update').changed).toEqual([]);
});

it('updates a folder of release 0.9 whose machines supply the key of a certificate', () => {
  const certificate = 'NATS_TLS_CERT=/etc/own.crt\n';
  const path = 'nodes/n1/metad/n1.env';
  const record = JSON.parse(FOLDER_OF_0_9['written.json']);
  record.files[path] += certificate;
  unpack({ ...FOLDER_OF_0_9, 'written.json': JSON.stringify(record), [path]: record.files[path] });
  folder.replace('setup/setup.yaml', /^settings: .*/m, 'settings: { NATS_TLS_CERT: /etc/own.crt }');
  expect(folder.run('update').warnings.join()).toMatch(/outside the set-up.*NATS_TLS_KEY/);
  folder.append(`setup/${path}`, 'METAD_LOG_LEVEL=loud\n');
  expect(() => folder.run('update')).toThrow(/changed: METAD_LOG_LEVEL: [^;]*$/);
});

it('refuses a fork of a folder of release 0.9 once one copy has updated the machine', () => {
  unpack(FOLDER_OF_0_9);
  folder.install();
  folder.copy('copy');
  folder.run('rotate field-key');
  folder.run('rotate admin-token', 'copy');
  folder.install();
  expect(() => folder.install({ folder: 'copy' })).toThrow('its own change as revision 2');
});

it('keeps the commands that release 0.9 printed last, until the steps are done', () => {
  unpack({ ...FOLDER_OF_0_9, 'next-steps.txt': 'the steps of 0.9' });
  expect(folder.begin('update').text).toMatch(/next-steps-earlier.txt has .*--jobs-node/s);
  expect(folder.begin('add-bucket sites').text).toContain('next-steps-earlier.txt');
  expect(folder.read('setup/next-steps-earlier.txt')).toBe('the steps of 0.9');
  folder.begin('done');
  expect(Object.keys(folder.readAll()).filter((path) => /steps|pending/.test(path))).toEqual([]);
});

it('stamps the Secrets of a folder of release 0.9', () => {
  folder.init({ kubernetes: true, nodes: '3' });
  rmSync(join(folder.root, 'setup/revisions.json'));
  folder.replace('setup/kubernetes/secrets.yaml', /^ *# metad-revision.*\n/m, '');
  expect(folder.run('update').changed).toEqual(['kubernetes/secrets.yaml']);
  expect(folder.read('setup/kubernetes/secrets.yaml')).toContain('"revision":{"number":2,');
  expect(folder.run('update').changed).toEqual([]);
});

it('reads the revisions, the pending changes and the stamp of level 10', async () => {
  const files = await readGoldenJson('setup-revisions', 10, () => {
    unpack(FOLDER_OF_0_9);
    folder.begin('rotate node-key');
    folder.begin('rotate node-key --step 2');
    const paths = ['revisions.json', 'pending.json', 'nodes/n1/stamp'];
    return Object.fromEntries(paths.map((path) => [path, folder.read(`setup/${path}`)]));
  });
  const { ancestors, nodes } = revisionsSchema.parse(JSON.parse(files['revisions.json']));
  expect([ancestors.map(({ number }) => number), nodes]).toEqual([[1, 2, 3], { n1: [1, 2] }]);
  expect(findStamp(files['nodes/n1/stamp']).revision).toEqual(ancestors[1]);
  expect(pendingSchema.parse(JSON.parse(files['pending.json'])).changes).toMatchObject([
    { revision: 2, requiredRevision: null },
    { revision: 3, requiredRevision: 2 },
  ]);
});

it('does not overwrite an edit of a script of release 0.9', () => {
  unpack(FOLDER_OF_0_9);
  folder.append('setup/nodes/n1/install.sh', 'echo ours\n');
  expect(() => folder.run('update')).toThrow('cannot keep your edits of nodes/n1/install.sh,');
  folder.run('update --overwrite');
  expect(folder.read('setup/replaced/2/nodes/n1/install.sh')).toContain('echo ours');
});

it('continues a rotation in a folder of level 9', async () => {
  const sources = await readGoldenJson('setup-folder', 9, () => {
    folder.init({ root: '/golden-root' }, 'generated');
    unpack(folder.readAll('generated'));
    folder.replace('setup/setup.yaml', /^settings: \{\}/m, 'settings: { METAD_LOG_LEVEL: warn }');
    folder.run('add-bucket sites');
    folder.run('rotate node-secret application:app');
    const read = (name) => [
      name,
      folder.read(`setup/${name}`).replace(folder.root, '/golden-root'),
    ];
    return Object.fromEntries(['setup.yaml', 'secrets.yaml'].map(read));
  });
  unpack(sources);
  const secrets = parse(sources['secrets.yaml']);
  folder.run('rotate node-secret application:app --step 2');
  expect(folder.read('setup/nodes/n1/metad/node-secret')).toBe(
    `${secrets['node-secret'].reverse()}\n`,
  );
  expect(folder.read('setup/application.env')).toContain(
    secrets.logins['application:app'][0].password,
  );
  expect(folder.read('setup/buckets/sites.env')).toContain(
    secrets.logins['bucket:sites'][0].password,
  );
  expect(folder.readSettings('setup/nodes/n1/metad/n1.env').METAD_LOG_LEVEL).toBe('warn');
});
