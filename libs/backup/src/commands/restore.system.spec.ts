import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_COMPILED_KINDS } from '@metad/kinds/typescript';
import { makeBackup } from '../create/make-backup.js';
import { InMemoryBackupSource } from '../testing/in-memory-backup-source.js';
import { restoreBackup, parseRestoreArgs } from './restore.js';

const backup = '/backups/prod';

describe('metad restore', () => {
  it('accepts --keep-partial-transactions among the settings', () => {
    const args = parseRestoreArgs([backup, '--keep-partial-transactions', '--node', 'n1'], {});
    expect(args).toMatchObject({ backup, node: 'n1', keepsPartialTransactions: true });
  });

  it('reads the settings of the first node', () => {
    const flags = ['--node', 'n2', '--at', '2026-12-22T12:00:00+01:00', '--data-dir', '/data'];
    const environment = { METAD_MEMBERS: 'n3,n1,n2', METAD_BACKUP_SECRET: 'sesame' };
    expect(parseRestoreArgs([backup, ...flags], environment)).toEqual({
      backup,
      secret: 'sesame',
      moment: Date.UTC(2026, 11, 22, 11),
      directory: '/data',
      node: 'n2',
      expected: ['n1', 'n3'],
      cluster: null,
    });
    const named = { METAD_BACKUP: backup, METAD_NODE: 'n1', METAD_CLUSTER: 'drill' };
    expect(parseRestoreArgs([], named)).toEqual({
      backup,
      secret: '',
      moment: null,
      directory: './data/n1',
      node: 'n1',
      expected: [],
      cluster: 'drill',
    });
  });

  it.each([
    [['--node', 'n1'], /no backup location/],
    [[backup], /METAD_NODE: is required/],
    [[backup, '--node', 'n1', '--at', 'yesterday'], /--at requires a time/],
    [[backup, '--node', 'n1', '--at'], /'--at <value>' argument missing/],
    [[backup, '--node', 'n1', '--at=2026-12-22T12:00:00Z', '--keep-history'], /omit --at/],
    [[backup, '--node', 'n1', '--members', 'n1,n1'], /must not name a node twice/],
    [[backup, '--node', 'n1', '--partitions', '4'], /--partitions needs --keep-history/],
    [[backup, '--node', 'n1', '--since', '1h'], /Unknown option '--since'/],
  ])('rejects %j', (flags, reason) => {
    expect(() => parseRestoreArgs(flags, {})).toThrow(reason);
  });

  it.each([
    [[], 'found no lock or lease'],
    [['acquire'], 'wait 91 s between stopping the old cluster and starting this one'],
    [['acquire', 'snapshot'], 'wait 91 s'],
    [['acquire', 'release'], 'wait 91 s'],
  ])('prints how long to wait for a lock after %j', async (steps, expected) => {
    const source = new InMemoryBackupSource(3);
    const lock = { group: 'nightly', name: 'lock', owner: 'one' };
    if (steps.includes('acquire')) source.log.send('_AcquireLock', { ...lock, ttlMs: 90_500 });
    if (steps.includes('release')) source.log.send('_ReleaseLock', lock);
    if (steps.includes('snapshot')) await source.snapshot();
    const folder = mkdtempSync(join(tmpdir(), 'metad-restore-'));
    await makeBackup({ directory: folder, source, clock: source.clock });
    const wanted = parseRestoreArgs([folder, '--node', 'n1', '--data-dir', join(folder, 'n1')], {});
    const { text } = await restoreBackup(wanted, BUILT_IN_COMPILED_KINDS);
    rmSync(folder, { recursive: true });
    expect(text).toContain(expected);
    expect(text).toContain('acquired after the restore point are unknown');
  });

  it.each([
    [9, true],
    [10, false],
  ])("names the owner's script for a backup of level %i: %s", async (level, isNamed) => {
    const source = new InMemoryBackupSource(level);
    const folder = mkdtempSync(join(tmpdir(), 'metad-restore-'));
    await makeBackup({ directory: folder, source, clock: source.clock });
    const wanted = parseRestoreArgs([folder, '--node', 'n1', '--data-dir', join(folder, 'n1')], {});
    const { isDone, text } = await restoreBackup(wanted, BUILT_IN_COMPILED_KINDS);
    rmSync(folder, { recursive: true });
    expect([isDone, text.includes('schema print --upgrade --level 10')]).toEqual([true, isNamed]);
  });

  it('explains in one line why nothing was restored', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'metad-restore-'));
    const wanted = parseRestoreArgs([folder, '--node', 'n1', '--data-dir', join(folder, 'n1')], {});
    expect(await restoreBackup(wanted, BUILT_IN_COMPILED_KINDS)).toEqual({
      isDone: false,
      text: expect.stringMatching(/^not restored: .* contains no complete backup.*$/),
    });
    rmSync(folder, { recursive: true });
  });
});
