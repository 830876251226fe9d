import { beforeEach, expect, it } from '@jest/globals';
import { SimulatedDisk } from '@metad/raft/testing';
import { BackupNotes } from './backup-notes.js';
import { restorableTimeRange } from './manifest.js';
import { findBackedUpLogRange } from './read/history.js';
import { InMemoryBackupSource } from './testing/in-memory-backup-source.js';
import { TrackedBackup } from './tracked-backup.js';

const directory = '/backups/prod';
let source, disk, reported, runs, warnings;

const reachable = {
  read: async () => reported,
  write: async (result) => void (reported = result),
  noteFailure: async (step, error) => void runs.push(`${step}: ${error}`),
  noteSuccess: async () => void runs.push('success'),
};
const refuse = () => Promise.reject(new Error('no broker'));
const unreachable = { read: refuse, write: refuse, noteFailure: refuse, noteSuccess: refuse };

const backup = (cluster = reachable, fileSystem = disk) =>
  new TrackedBackup(directory, {
    clock: source.clock,
    fileSystem,
    cluster,
    onWarning: (text) => warnings.push(text),
  });
const making = () => ({ directory, source, clock: source.clock, fileSystem: disk });
const update = (options = {}) => backup().update({ ...making(), ...options });

function damage({ manifest }, start) {
  const path = `${directory}/${Object.keys(manifest.files).find((one) => one.startsWith(start))}`;
  disk.flipBit(path, disk.bytesOf(path).length >> 1, 2);
}

beforeEach(async () => {
  source = new InMemoryBackupSource(7);
  disk = new SimulatedDisk({ clock: source.clock, seed: 1 });
  [reported, runs, warnings] = [null, [], []];
  source.write(20);
  await source.snapshot();
  source.write(20);
});

it.each(['archive/p0', 'archive/p1', 'snapshots/p1'])(
  'repairs %s without losing a time, after a verification without a broker',
  async (file) => {
    const first = await update();
    damage(first, file);
    await expect(backup(unreachable).verify()).rejects.toMatchObject({ code: 'BACKUP_DAMAGED' });
    expect(warnings).toEqual(['the result was not reported to the cluster: no broker']);
    expect((await backup(unreachable).status()).damage).toContain(file);

    const repaired = await update();
    expect(restorableTimeRange(repaired.manifest)).toEqual(restorableTimeRange(first.manifest));
    expect([repaired.damage, reported.fault, (await backup().status()).damage]).toEqual([
      null,
      null,
      null,
    ]);
  },
);

it('keeps only the later times if the cluster no longer has the damaged entries', async () => {
  const first = await update();
  damage(first, 'archive/p1');
  await source.snapshot();
  source.firstHeld.set(1, 41);
  await expect(backup().verify()).rejects.toThrow('checksum');
  const repaired = await update();
  expect(repaired.damage).toBeNull();
  expect(restorableTimeRange(repaired.manifest).from).toBe(
    restorableTimeRange(first.manifest).until,
  );
});

it('learns from the cluster what the verification of a read-only backup found', async () => {
  damage(await update(), 'archive/p1');
  const open = (path, mode) => {
    if (mode !== 'read') throw new Error('EROFS');
    return disk.open(path, mode);
  };
  const readOnly = Object.assign(Object.create(disk), { open });
  await expect(backup(reachable, readOnly).verify()).rejects.toThrow('checksum');
  expect(warnings).toEqual(['the result was not recorded in the backup: EROFS']);
  expect((await backup().status()).damage).toContain('checksum');
  await update();
  warnings = [];
  expect((await backup(reachable, readOnly).verify()).damage).toBeNull();
  expect(warnings).toEqual([]);
});

it('records nothing if the secret of a signed backup is missing, but records a torn manifest', async () => {
  await update({ secret: 'right' });
  runs = [];
  await expect(backup().verify()).rejects.toThrow('METAD_BACKUP_SECRET is not set');
  expect([reported, runs, disk.list(directory).includes('damage.json')]).toEqual([null, [], false]);
  disk.flipBit(`${directory}/backup.json`, 0, 2);
  await expect(backup().verify()).rejects.toThrow('backup.json is damaged');
  expect(reported).toMatchObject({ fault: 'backup.json is damaged' });
});

it('keeps reporting a fault that only a replay finds', async () => {
  source.log.entries[3] = { ...source.log.entries[3], kind: 'noop', data: new Uint8Array() };
  await update();
  await expect(backup().verify({ withReplay: true })).rejects.toThrow('differs');
  expect((await backup().verify()).damage).toContain('differs');
  expect((await update()).damage).toContain('differs');
  expect(reported).toMatchObject({ fault: expect.stringContaining('differs'), replayed: true });
});

it('names the keys in snapshots and in entries, also of overwritten values', async () => {
  const fieldKeys = ['aaaaaaaa', 'bbbbbbbb', 'cccccccc'];
  const written = {
    kind: 'user',
    about: 'Users',
    key: ['name'],
    fields: { email: { type: 'text', secret: true } },
  };
  source.log.kinds({ type: 'ApplyKind', written }, 7);
  const put = (key) =>
    source.log.send('PutUser', { name: 'ann', email: `sealed:${key.repeat(8)}:${'A'.repeat(22)}` });
  put('a');
  await source.snapshot();
  await update({ withHistory: false });
  put('b');
  put('c');
  expect([await update(), await backup().status(), await backup().verify()]).toMatchObject([
    { fieldKeys },
    { fieldKeys },
    { fieldKeys },
  ]);
  expect(findBackedUpLogRange((await backup().status()).manifest, 1).after).toBeGreaterThan(0);
  await new BackupNotes(directory, disk).writeFieldKeysByFile({});
  expect((await backup().status()).fieldKeys).toBeNull();
});

it.each(['cluster', 'note'])('reports an update that fails in source.%s', async (method) => {
  source[method] = () => Promise.reject(new Error('no majority'));
  await expect(update()).rejects.toThrow('no majority');
  delete source[method];
  await update();
  expect(runs).toEqual(['create: no majority', 'success']);
});

it('keeps the error of a backup whose failure cannot be reported', async () => {
  source.cluster = () => Promise.reject(new Error('no majority'));
  await expect(backup(unreachable).update(making())).rejects.toThrow('no majority');
  expect(warnings).toEqual(['the failure was not reported to the cluster: no broker']);
});

it('does not report a backup that was interrupted', async () => {
  source.cluster = refuse;
  await expect(backup().update(making(), AbortSignal.abort())).rejects.toThrow('no broker');
  expect(runs).toEqual([]);
});

it('reports a verification that cannot finish as a failure, and not as damage', async () => {
  await update();
  const onProgress = () => {
    throw new Error('the store is unreachable');
  };
  await expect(backup().verify({ onProgress })).rejects.toThrow('the store is unreachable');
  expect([runs, reported]).toEqual([['success', 'verify: the store is unreachable'], null]);
});
