import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { makeBackup } from '../../create/make-backup.js';
import { loadRestoredNode } from '../../testing/restored-node.js';
import { TransactingCluster } from '../../testing/transacting-cluster.js';
import { restoreDataDirectoryFromBackup } from '../restore.js';

let folder;
let cluster;

const put = (name) => ({ command: 'PutNote', data: { name, email: name } });
const pause = (partitions = [1, 2, 3]) =>
  partitions.map((partition) => cluster.append(partition, 'pause', { paused: true }));

beforeEach(async () => {
  await loadKeyHashFunction();
  folder = mkdtempSync(join(tmpdir(), 'metad-keep-history-'));
  cluster = new TransactingCluster(8);
  Array.from(cluster.transact({ 1: put('a'), 2: put('b') }));
});
afterEach(() => rmSync(folder, { recursive: true }));

async function restore(options) {
  const [backup, directory] = [join(folder, 'backup'), join(folder, 'n1')];
  const { clock } = cluster;
  await makeBackup({ directory: backup, source: cluster, clock, onWarning: () => undefined });
  await restoreDataDirectoryFromBackup({
    backup,
    secret: '',
    moment: null,
    directory,
    node: 'n1',
    clock,
    expected: [],
    cluster: null,
    layoutChange: { gathered: { prod: 1, wdie: true, '*': false }, keepsHistory: true },
    program: { registry: BUILT_IN_KINDS, fingerprint: {} },
    onChecked: () => undefined,
    onReplayed: () => undefined,
    ...options,
  });
  return loadRestoredNode(directory, clock, options?.cluster);
}

describe('a restore with --keep-history', () => {
  it('warns of an empty namespace first, reports its progress, and ends the pause', async () => {
    pause();
    const report = jest.fn();
    const { user, archived } = await restore({ onWarning: report, onTranscribed: report });
    const [warning, ...progress] = report.mock.calls;
    expect(warning).toEqual(['--gather names the namespace wdie, which has no records']);
    const [[, total]] = progress;
    expect(progress.at(-1)).toEqual([total, total]);
    expect([user.records.size, user.isPaused, archived[0].index]).toEqual([4, false, 1]);
    expect(readdirSync(join(folder, 'n1'))).not.toContain('former-layout');
  });

  it('needs every partition to be paused, except in a drill', async () => {
    pause([1, 3]);
    for (const name of [null, 'metad'])
      await expect(restore({ cluster: name })).rejects.toThrow(
        /partition 2 is not paused.*pause-writes/,
      );
    expect((await restore({ cluster: 'drill' })).user.records.size).toBe(4);
  });

  it('refuses an open transaction', async () => {
    cluster.transact({ 2: put('c'), 3: put('d') }).next();
    pause();
    await expect(restore()).rejects.toThrow('partition 2 has an open transaction');
  });

  it('refuses a backup that begins after the horizon, until the history is trimmed', async () => {
    await cluster.trim(2);
    pause();
    await expect(restore()).rejects.toThrow(/lacks the history of partition 2 in entries 1 to/);
    cluster.append(2, 'pause', { paused: false });
    const { horizon } = cluster.append(2, 'retain', { through: 'now' });
    pause();
    expect((await restore()).user.horizon()).toEqual(horizon);
  });
});
