import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { loadKeyHashFunction } from '@metad/contract';
import { asLogTime } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { supersedes } from '@metad/raft';
import { makeBackup } from '../create/make-backup.js';
import { InMemoryBackupSource } from '../testing/in-memory-backup-source.js';
import { loadRestoredNode } from '../testing/restored-node.js';
import { CLOCK_ERROR_MS_MAX, createIncarnationId, incarnationStartTime } from './incarnation-id.js';
import { restoreDataDirectoryFromBackup, type RestoreOptions } from './restore.js';

const db = { tenantId: 'acme', resourceId: 'db' };
let folder: string;
let made = 0;

beforeAll(async () => {
  await loadKeyHashFunction();
  folder = mkdtempSync(join(tmpdir(), 'metad-restore-order-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

const newFolder = () => join(folder, `${(made += 1)}`);

/** Backs up a cluster at feature level 1 in which `a` has owned a resource for an hour. */
async function backedUp() {
  const cluster = new InMemoryBackupSource();
  const { log, clock } = cluster;
  log.send('AssignResource', { ...db, node: 'n1' });
  log.send('ClaimOwnership', { ...db, owner: 'a' });
  const claimedAt = asLogTime(log.now);
  log.now += 3_600_000;
  cluster.write(1);
  const backup = newFolder();
  await makeBackup({ directory: backup, source: cluster, clock, withHistory: true });
  const restore = async (options: Partial<RestoreOptions> = {}) => {
    log.now += 1_000;
    const directory = newFolder();
    await restoreDataDirectoryFromBackup({
      backup,
      secret: '',
      moment: null,
      directory,
      node: 'n1',
      clock,
      expected: [],
      cluster: null,
      program: { registry: BUILT_IN_KINDS, fingerprint: {} },
      onChecked: () => undefined,
      onReplayed: () => undefined,
      ...options,
    });
    const { user, system } = await loadRestoredNode(directory, clock, options.cluster ?? 'metad');
    const ownership = user.lookup('resource', 'prod', 'acme/db')?.ownership;
    return { owner: ownership?.owner, fence: ownership?.fence ?? 0, state: system.state() ?? {} };
  };
  return { log, claimedAt, restore };
}

describe('restores of one backup', () => {
  it('give the restored owner a fence above those of the lost history', async () => {
    const { log, restore } = await backedUp();
    const { outcome } = log.send('TransferOwnership', { ...db, from: 'a', to: 'b' });
    const { owner, fence } = await restore();
    expect(owner).toBe('a');
    expect(fence).toBeGreaterThan((outcome.accepted && outcome.fence) || Infinity);
  });

  it('rise in fences and in order, whichever moment each restores', async () => {
    const { claimedAt, restore } = await backedUp();
    let before = await restore({ moment: claimedAt });
    for (const moment of [null, claimedAt, null]) {
      const next = await restore({ moment });
      // The restores are a second apart, in which a partition gives out at most a million versions.
      expect(next.fence - before.fence).toBeGreaterThanOrEqual(1_000_000);
      expect(supersedes(next.state, before.state)).toBe(true);
      expect(supersedes(before.state, next.state)).toBe(false);
      before = next;
    }
  });

  it('order copies among themselves, but never against the original', async () => {
    const { restore } = await backedUp();
    const copy = await restore({ cluster: 'drill' });
    const original = await restore();
    const secondCopy = await restore({ cluster: 'drill' });
    expect(supersedes(secondCopy.state, copy.state)).toBe(true);
    expect(supersedes(secondCopy.state, original.state)).toBe(false);
    expect(supersedes(original.state, copy.state)).toBe(false);
  });

  it('reject a clock that would use up all versions', async () => {
    const { log, restore } = await backedUp();
    log.now = Date.UTC(2300, 0, 1);
    await expect(restore()).rejects.toThrow('the clock of this machine shows the year 2300');
  });
});

describe('a restore of a restored cluster', () => {
  it('is newer than that cluster, whatever the clocks show', () => {
    const error = fc.integer({ min: -3 * CLOCK_ERROR_MS_MAX, max: 3 * CLOCK_ERROR_MS_MAX });
    const property = fc.property(fc.array(error, { minLength: 2 }), (errors) => {
      let manifest = { incarnation: 'i1', clusterId: 'c1' };
      for (const [at, errorMs] of errors.entries()) {
        const startedAt = incarnationStartTime(manifest, asLogTime(1.8e12 + at + errorMs));
        const incarnation = createIncarnationId(manifest, manifest, 'c1', startedAt);
        expect(at === 0 || supersedes({ incarnation }, manifest)).toBe(true);
        manifest = { ...manifest, incarnation };
      }
    });
    fc.assert(property);
  });

  it('allows for both clock errors if the clock is behind the start of that cluster', () => {
    const [day, began] = [CLOCK_ERROR_MS_MAX, 1.8e12];
    const first = { incarnation: 'i1', clusterId: 'c1' };
    const incarnation = createIncarnationId(first, first, 'c1', began + day);
    const ranMs = 3_600_000;
    const startedAt = incarnationStartTime({ incarnation }, asLogTime(began + ranMs - day));
    expect(startedAt).toBeGreaterThanOrEqual(began + day + ranMs);
  });
});
