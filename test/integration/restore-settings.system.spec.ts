import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BUILT_IN_COMPILED_KINDS } from '@metad/kinds/typescript';
import { FieldKey, sealRequest } from '@metad/kinds/rules';
import { FileDiskIdentity } from '@metad/raft';
import { makeBackup } from '@metad/backup/create/make-backup.js';
import { InMemoryBackupSource } from '@metad/backup/testing/in-memory-backup-source.js';
import { rejectFoundingNearRestore } from '../../src/consensus/joining/nearby-restore.js';
import { parseMigrateArgs } from '@metad/backup/commands/migrate.js';
import { parseRestoreArgs, restoreBackup } from '@metad/backup/commands/restore.js';

let folder;
beforeEach(() => void (folder = fs.mkdtempSync(join(tmpdir(), 'metad-restore-'))));
afterEach(() => fs.rmSync(folder, { recursive: true }));

const path = (name) => join(folder, name);
function write(name, text) {
  fs.writeFileSync(path(name), text);
  return path(name);
}
const settings = (text) => ['--settings', write('n1.env', text)];
const ownSettings = (more = '') =>
  settings(`METAD_NODE=n1\nMETAD_DATA_DIR=${path('metad/n1')}\n${more}`);

async function restore(flags, source = new InMemoryBackupSource(7)) {
  await makeBackup({ directory: path('backup'), source, clock: source.clock });
  const wanted = parseRestoreArgs([path('backup'), ...flags], {});
  const result = await restoreBackup(wanted, BUILT_IN_COMPILED_KINDS);
  expect(result).toMatchObject({ isDone: true });
  return result.text;
}

describe('--settings', () => {
  const N1 = 'METAD_NODE=n1\nMETAD_DATA_DIR="/my data/n1"\nMETAD_MEMBERS=n1,n2,n3\n';

  it('replaces the environment, and never gives the layout', () => {
    const more = 'METAD_PARTITIONS=3\nMETAD_GATHERED_NAMESPACES=*\nNATS_URL_FILE=/run/absent';
    const shell = { METAD_DATA_DIR: '/other', METAD_CLUSTER: 'other', METAD_BACKUP_SECRET: 's' };
    const args = parseRestoreArgs(['b', ...settings(N1 + more), '--drop-history'], shell);
    const target = { node: 'n1', directory: '/my data/n1', cluster: null };
    expect(args).toMatchObject({ ...target, expected: ['n2', 'n3'], secret: 's' });
    expect(args.layoutChange).toEqual({});
    expect(parseMigrateArgs(['old', settings(N1).join('=')], shell)).toMatchObject(target);
  });

  it('keeps the history only with flags that lose no change', () => {
    const parse = (...flags) =>
      parseRestoreArgs(['b', ...settings(N1), '--partitions', '2', '--keep-history', ...flags], {});
    expect(parse().layoutChange).toEqual({ partitions: 2, keepsHistory: true });
    for (const flag of [
      '--drop-history',
      '--at=2027-01-05T12:00:00Z',
      '--keep-partial-transactions',
    ])
      expect(() => parse(flag)).toThrow(`omit ${flag.split('=')[0]}`);
  });

  it('follows METAD_CONFIG_FILE, and yields to flags', () => {
    const file = write('n1.yml', 'METAD_MEMBERS: n1,n2\nMETAD_DATA_DIR: data');
    const flags = [...settings(`METAD_CONFIG_FILE=${file}`), '--node', 'n2', '--data-dir', 'd'];
    expect(parseRestoreArgs(['b', ...flags], {})).toMatchObject({
      directory: 'd',
      expected: ['n1'],
    });
  });

  it.each([
    ['METAD_MEMBERS=n1,n2,n3', [], 'add --node n1 --data-dir /var/lib/metad/n1'],
    ['', ['--node', 'n1'], 'does not set METAD_DATA_DIR;'],
    [`${N1}METAD_DATA_DIR=data`, [], 'must be an absolute path'],
    [`${N1}METAD_CONFIG_FILE=n1.yml`, [], 'must be an absolute path'],
    [`${N1}METAD_CLUSTRE=prod`, [], 'did you mean METAD_CLUSTER'],
    [N1, ['--node', 'n2'], 'is for METAD_NODE=n1, not n2'],
    [`${N1}METAD_CLUSTER=prod`, ['--cluster', 'drill'], 'is for METAD_CLUSTER=prod'],
    [N1, ['--settings', 'other'], 'needs one file'],
    ['METAD_NODE: n1', [], 'n1.env: line 1 must be'],
  ])('rejects %j with %j', (text, flags, reason) => {
    const shell = { METAD_DATA_DIR: '/other' };
    expect(() => parseRestoreArgs(['b', ...settings(text), ...flags], shell)).toThrow(reason);
  });

  it('creates everything for the owner of the file', async () => {
    const flags = ownSettings();
    if (process.getuid() === 0) fs.chownSync(path('n1.env'), 4321, 4321);
    await restore(flags);
    const names = ['', ...fs.readdirSync(path('metad'), { recursive: true })];
    const owners = new Set(names.map((name) => fs.statSync(path(`metad/${name}`)).uid));
    expect([...owners]).toEqual([fs.statSync(path('n1.env')).uid]);
    expect(fs.statSync(folder).uid).toBe(process.getuid());
  });
});

describe('the field keys of a restore', () => {
  const materials = [1, 2, 3].map((byte) => Buffer.alloc(32, byte));
  const [replaced, used, active] = materials.map((material) => new FieldKey(material));
  const lines = materials.map((material) => material.toString('base64'));

  function createSource() {
    const source = new InMemoryBackupSource(7);
    const { log } = source;
    const fields = { email: { type: 'text', secret: true } };
    const written = { kind: 'customer', about: 'Customers', key: ['name'], fields };
    log.kinds({ type: 'ApplyKind', written }, 7);
    for (const key of [replaced, used]) {
      const request = { data: { name: 'ann', email: key.id } };
      const keys = { sealingKey: () => key };
      const { data } = sealRequest(
        log.machine.kinds.registry,
        'prod',
        'PutCustomer',
        request,
        keys,
      );
      log.send('PutCustomer', data);
    }
    source.writeSystem({ type: 'ActivateFieldKey', keyId: active.id });
    return source;
  }

  it('are named without any settings', async () => {
    const text = await restore(['--node', 'n1', '--data-dir', path('n1')], createSource());
    expect(text).toContain(`field keys: ${[used.id, active.id].sort().join(', ')}\n`);
    expect(text).not.toContain('warning');
  });

  it.each([
    [lines.slice(1).join('\n'), []],
    [lines[2], [`lacks ${used.id};`]],
    [lines[1], [`lacks ${active.id};`]],
    ['nonsense', ['cannot be used: line 1']],
    [null, ['does not set METAD_FIELD_KEYS_FILE']],
  ])('are compared with the key file %#', async (keys, warnings) => {
    const more = keys === null ? '' : `METAD_FIELD_KEYS_FILE=${write('keys', keys)}`;
    const text = await restore(ownSettings(more), createSource());
    expect(text.match(/^warning.*/gm) ?? []).toEqual(
      warnings.map((one) => expect.stringContaining(one)),
    );
  });
});

describe('a node near a restore', () => {
  const start = (directory, more = {}, serving = null) =>
    rejectFoundingNearRestore(
      { dataDir: path(directory), cluster: 'metad', node: 'n1', ...more },
      async () => serving,
    );
  beforeEach(async () => void (await restore(ownSettings())));

  it('stops inside, beside and above it', async () => {
    for (const directory of ['metad/n1/n1', 'metad/other', 'metad'])
      await expect(start(directory)).rejects.toThrow(`${path('metad/n1')} holds a restore`);
  });

  it('starts on it, as another node, to join a cluster, or with the override', async () => {
    await expect(start('metad/n1')).resolves.toBeUndefined();
    await expect(start('metad/other', {}, 'n2')).resolves.toBeUndefined();
    for (const more of [{ node: 'n2' }, { cluster: 'drill' }, { ignoresRestore: true }])
      await expect(start('metad/other', more)).resolves.toBeUndefined();
  });

  it.each([
    ['started', (disk) => disk.remember({ ...disk.members, asOf: 3 })],
    ['superseded', (disk) => disk.markSuperseded('restored again')],
  ])('starts once the restore has been %s', async (_, change) => {
    await change(FileDiskIdentity.read(path('metad/n1')));
    await expect(start('metad/other')).resolves.toBeUndefined();
  });

  it('stops for unreadable files only in its parent', async () => {
    write('metad/n1/identity', 'damaged');
    await expect(start('metad/n1/n1')).rejects.toThrow('cannot read');
    await expect(start('metad/other')).resolves.toBeUndefined();
  });
});
