import { createHash } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { FEATURE_LEVELS } from '@metad/state-machine';
import fc from 'fast-check';
import { asLogTime, type LogTime } from '@metad/foundation';
import { formatIsoTime } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { loadKeyHashFunction } from '@metad/contract';
import { FileDiskIdentity, openNodeLog } from '@metad/raft';
import { dueRuns } from '../../../../test/fixtures/share.js';
import { makeBackup } from '../create/make-backup.js';
import {
  BackupFault,
  MANIFEST_FILE_NAME,
  restorableTimeRange,
  verifyAndParseManifest,
  serializeManifestWithChecksum,
} from '../manifest.js';
import { loadRestoredNode } from '../testing/restored-node.js';
import { InMemoryBackupSource } from '../testing/in-memory-backup-source.js';
import { restoreDataDirectoryFromBackup, type RestoreOptions } from './restore.js';

let folder: string;
let made = 0;

beforeAll(async () => {
  await loadKeyHashFunction();
  folder = mkdtempSync(join(tmpdir(), 'metad-restore-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

const newFolder = (): string => join(folder, `${(made += 1)}`);

/** Creates a backup and returns the options for restoring all of it. */
async function backedUp(
  cluster: InMemoryBackupSource,
  withHistory = true,
): Promise<RestoreOptions> {
  const [backup, { clock }] = [newFolder(), cluster];
  await makeBackup({ directory: backup, source: cluster, clock, withHistory });
  return {
    backup,
    secret: '',
    moment: null,
    directory: newFolder(),
    node: 'n1',
    clock,
    expected: ['n2', 'n3'],
    cluster: null,
    program: { registry: BUILT_IN_KINDS, fingerprint: {} },
    onChecked: () => undefined,
    onReplayed: () => undefined,
  };
}

/** Restores the backup and loads the resulting data directory. */
async function restored(options: RestoreOptions) {
  const result = await restoreDataDirectoryFromBackup(options);
  return { result, ...(await loadRestoredNode(options.directory, options.clock)) };
}

describe('a backup from after a change of the layout', () => {
  /** The user partition has entries from before the change, as it does with a kept history. */
  async function changedTwice() {
    const cluster = new InMemoryBackupSource(8);
    let at;
    for (const [from, incarnation] of [
      ['i1', 'i2'],
      ['i2', 'i3'],
    ]) {
      cluster.write(5);
      // The clock of a former leader was ahead of that of the restore.
      at = cluster.log.now + 500;
      cluster.writeSystem({
        type: 'BeginIncarnation',
        from,
        incarnation,
        clusterId: 'c1',
        featureLevel: 8,
        disks: { n1: incarnation },
        expected: [],
        layout: { partitions: 1 },
        layoutEnd: { at },
      });
    }
    cluster.write(5);
    const options = await backedUp(cluster);
    const manifest = await makeBackup({
      directory: options.backup,
      source: cluster,
      clock: cluster.clock,
    });
    return { at, options, manifest };
  }

  it('begins its range at the last change, also after another run', async () => {
    const { at, options, manifest } = await changedTwice();
    expect(restorableTimeRange(manifest).from).toBe(formatIsoTime(at));
    await expect(restored({ ...options, moment: at - 1 })).rejects.toThrow(
      'outside the time range',
    );
    expect((await restored({ ...options, moment: at })).result.records).toBe(10);
  });

  it('restores no earlier time, even if the manifest of an older release lists it', async () => {
    const { at, options, manifest } = await changedTwice();
    manifest.partitions[0].from = manifest.partitions[1].from;
    writeFileSync(
      join(options.backup, MANIFEST_FILE_NAME),
      serializeManifestWithChecksum(manifest),
    );
    await expect(restored({ ...options, moment: at - 2_000 })).rejects.toThrow(
      `the layout was changed at ${formatIsoTime(at)}`,
    );
  });
});

describe('a restored partition', () => {
  it("matches the model's state before the first entry after the restore time", async () => {
    const step = fc.record({
      tenant: fc.nat(5),
      cell: fc.option(fc.nat(3)),
      passes: fc.integer({ min: -50, max: 200 }),
      isImage: fc.boolean(),
    });
    const steps = fc.array(step, { maxLength: 40 });
    const property = fc.asyncProperty(steps, fc.nat(3_000), async (all, ms) => {
      const cluster = new InMemoryBackupSource();
      const { log } = cluster;
      const moment = asLogTime(log.now + ms);
      const model = new Map<string, string>();
      let isLater = false;
      for (const { tenant, cell, passes, isImage } of all) {
        const tenantId = `t-${tenant}`;
        log.wallOffset += passes;
        isLater ||= log.now + log.wallOffset > moment;
        if (cell === null) log.send('EvictTenant', { tenantId });
        else log.send('PlaceTenant', { tenantId, cell: `c-${cell}` });
        if (isImage) await cluster.snapshot();
        if (isLater) continue;
        if (cell === null) model.delete(tenantId);
        else model.set(tenantId, `c-${cell}`);
      }
      log.now += 10_000;
      const { user, archived } = await restored({ ...(await backedUp(cluster)), moment });
      const records = [...user.records.records()].map(({ key, value }) => [key, value['cell']]);
      expect(new Map(records as [string, string][])).toEqual(model);
      expect(archived.slice(0, -1)).toEqual(log.entries.slice(0, archived.length - 1));
      expect(user.appliedIndex()).toBe(archived.length);
    });
    await fc.assert(property, { numRuns: dueRuns(30).numRuns });
  });

  it('gives the same reply to a repeated command, and never reuses a version', async () => {
    const cluster = new InMemoryBackupSource();
    const { log } = cluster;
    const request = { commandId: log.freshId(), data: { tenantId: 'acme', cell: 'eu' } };
    log.send('PlaceTenant', request.data, request);
    const lostMs = 3_600_000;
    const options = await backedUp(cluster);
    log.now += lostMs;
    const { user } = await restored(options);
    const repeated = user.dryRun('prod', 'PlaceTenant', request, log.stamp(2));
    expect(repeated).toMatchObject({ duplicate: true, outcome: { version: 1, changed: true } });
    const next = { commandId: log.freshId(), data: { tenantId: 'acme', cell: 'us' } };
    const { outcome } = user.dryRun('prod', 'PlaceTenant', next, log.stamp(2));
    expect(outcome).toMatchObject({ accepted: true });
    expect(outcome.accepted && outcome.version).toBeGreaterThan(lostMs * 1_000);
  });

  it('restarts the full time to live of leases', async () => {
    const cluster = new InMemoryBackupSource();
    const { log } = cluster;
    const data = { tenantId: 'acme', resourceId: 'db' };
    log.send('AssignResource', { ...data, node: 'n1' });
    log.send('ClaimOwnership', { ...data, owner: 'a', ttlMs: 10_000 });
    log.now += 9_999;
    cluster.write(1);
    const options = await backedUp(cluster);
    log.now += 3_600_000;
    const { user } = await restored(options);
    const { ownership } = user.lookup('resource', 'prod', 'acme/db') ?? {};
    expect(ownership?.lease?.endsAt).toBe(log.now + 10_000);
  });

  it('can start from a snapshot without the earlier entries', async () => {
    const cluster = new InMemoryBackupSource();
    cluster.write(30);
    await cluster.snapshot();
    cluster.write(5);
    const { user, archived } = await restored(await backedUp(cluster, false));
    expect(user.digest('resource')).toBe(cluster.log.machine.digest('resource'));
    expect(archived.map(({ index }) => index)).toEqual([31, 32, 33, 34, 35, 36]);
  });
});

describe('a restored cluster', () => {
  it('starts a new incarnation with one node; others may join, but not with their old disks', async () => {
    const cluster = new InMemoryBackupSource();
    const kind = { kind: 'pool', about: 'Pools', key: ['pool'], fields: {} };
    cluster.log.kinds({ type: 'ApplyKind', written: kind });
    const { system, user, recovered, disk, result } = await restored(await backedUp(cluster));
    const own = disk?.own;
    expect(system.state()).toMatchObject({
      clusterId: 'c1',
      incarnation: result.incarnation,
      former: ['i1'],
      featureLevel: FEATURE_LEVELS.length,
      began: { disks: { n1: own }, partitions: 1 },
      forgotten: { n1: 'd1' },
      members: ['n1', 'n2', 'n3'].map((node) => ({ node, disk: node === 'n1' ? own : null })),
    });
    expect(disk?.members?.disks).toEqual({ n1: own });
    expect(recovered.map(({ snapshot }) => snapshot.conf.voters)).toEqual([['n1'], ['n1']]);
    // By its leader's clock, the partition adopted the kind before partition 0 did.
    expect(system.state()?.kinds.applied).toEqual(user.kinds.applied);
    expect(system.state()?.kinds.generation).toBe(1);
  });

  it.each([
    [9, undefined],
    [10, 3],
  ])('knows which entries a recovery at level %i found committed', async (level, committed) => {
    const source = new InMemoryBackupSource(level);
    source.write(5);
    const options = await backedUp(source);
    const settings = {
      source,
      clock: source.clock,
      withHistory: true,
      commitIndexes: new Map([[1, 3]]),
    };
    await makeBackup({ directory: options.backup, ...settings });
    const { system } = await restored(options);
    expect(system.state().forks[0].committedIndexes?.[1]).toBe(committed);
  });

  it('becomes a copy under another name, and does not own the tables of the original', async () => {
    const options = { ...(await backedUp(new InMemoryBackupSource())), cluster: 'drill' };
    await restoreDataDirectoryFromBackup(options);
    const { system } = await loadRestoredNode(options.directory, options.clock, 'drill');
    expect(system.state()).toMatchObject({ clusterId: 'drill' });
    expect(system.state()?.former).toBeUndefined();
  });
});

describe('a restore', () => {
  it('rejects a time outside the backup and reports the available range', async () => {
    const cluster = new InMemoryBackupSource();
    cluster.write(3);
    const options = await backedUp(cluster);
    const until = cluster.log.now as LogTime;
    for (const moment of [asLogTime(0), asLogTime(until + 1)]) {
      const window = `outside the time range of this backup: 1970-01-01T00:16:40.000Z to`;
      const refused = `${window} ${formatIsoTime(until)}`;
      await expect(restoreDataDirectoryFromBackup({ ...options, moment })).rejects.toThrow(refused);
    }
    expect(() => readdirSync(options.directory)).toThrow('ENOENT');
  });

  it('rejects a backup in which any part was modified', async () => {
    const cluster = new InMemoryBackupSource();
    cluster.write(20);
    await cluster.snapshot();
    const options = await backedUp(cluster);
    for (const name of readdirSync(options.backup, { recursive: true }) as string[]) {
      const path = join(options.backup, name);
      if (!/\.(json|arc|snap)$/.test(name) || name === 'cluster.json') continue;
      const bytes = readFileSync(path);
      const turned = Buffer.from(bytes);
      turned.writeUInt8(turned.readUInt8(turned.length >> 1) ^ 4, turned.length >> 1);
      for (const changed of [turned, bytes.subarray(0, -9), Buffer.alloc(0)]) {
        writeFileSync(path, changed);
        await expect(restoreDataDirectoryFromBackup(options)).rejects.toThrow(BackupFault);
      }
      writeFileSync(path, bytes);
    }
    expect(() => readdirSync(options.directory)).toThrow('ENOENT');
    expect((await restored(options)).user.records.size).toBe(20);
  });

  it('names the damaged partition even if the file checksums were forged to match', async () => {
    const cluster = new InMemoryBackupSource();
    cluster.write(20);
    const options = await backedUp(cluster);
    const sealed = join(options.backup, MANIFEST_FILE_NAME);
    const manifest = verifyAndParseManifest(readFileSync(sealed, 'utf8'));
    const [name = ''] = Object.keys(manifest.files).filter((path) => path.includes('/p1.'));
    const bytes = readFileSync(join(options.backup, name)).fill(0, 200, 210);
    writeFileSync(join(options.backup, name), bytes);
    const sha256 = createHash('sha256').update(bytes).digest('hex');
    const files = { ...manifest.files, [name]: { bytes: bytes.length, sha256 } };
    writeFileSync(sealed, serializeManifestWithChecksum({ ...manifest, files }));
    await expect(restoreDataDirectoryFromBackup(options)).rejects.toThrow(
      /^partition 1 cannot be restored: .* damaged/,
    );
    expect(readdirSync(options.directory)).toEqual([]);
  });

  it('ignores files that the manifest does not list', async () => {
    const [cluster, other] = [new InMemoryBackupSource(), new InMemoryBackupSource()];
    cluster.write(3);
    other.write(9);
    const [options, forged] = [await backedUp(cluster), await backedUp(other)];
    cpSync(forged.backup, options.backup, { recursive: true, force: false });
    expect((await restored(options)).user.records.size).toBe(3);
  });

  it('rejects a non-empty directory and leaves it unchanged', async () => {
    const options = await backedUp(new InMemoryBackupSource());
    mkdirSync(options.directory);
    writeFileSync(join(options.directory, 'metad.stamp'), 'somebody');
    await expect(restoreDataDirectoryFromBackup(options)).rejects.toThrow(
      'is not empty (it contains metad.stamp)',
    );
    expect(readdirSync(options.directory)).toEqual(['metad.stamp']);
  });

  it('replaces the files of a node that has never joined a cluster', async () => {
    const cluster = new InMemoryBackupSource();
    cluster.write(3);
    const options = await backedUp(cluster);
    const { directory } = options;
    const owner = { cluster: 'metad', node: 'n1' };
    const log = await openNodeLog({
      directory,
      clock: cluster.clock,
      segmentBytes: 65_536,
      ...owner,
    });
    await FileDiskIdentity.create(directory, false);
    await log.close();
    expect((await restored(options)).user.records.size).toBe(3);
  });

  it('keeps a log, also if the members are not stored', async () => {
    const options = await backedUp(new InMemoryBackupSource());
    await restored(options);
    await expect(restored(options)).rejects.toThrow('is not empty');
    await FileDiskIdentity.create(options.directory, false);
    for (const folder of ['snapshots', 'archive'])
      rmSync(join(options.directory, folder), { recursive: true, force: true });
    await expect(restored(options)).rejects.toThrow('is not empty');
  });

  it.each([1, 2, 3, 4])('records where it forked a log of feature level %i', async (level) => {
    const cluster = new InMemoryBackupSource(level);
    cluster.write(3);
    const { system } = await restored(await backedUp(cluster));
    expect(system.state()?.featureLevel).toBeGreaterThanOrEqual(4);
    expect(system.state()?.forks).toEqual([
      {
        incarnation: system.state()?.former?.[0],
        lastIndexes: [1, 3],
      },
    ]);
  });

  it.each(['photos', 'identity.pem', 'restoring/photos'])(
    'does not take %s for its own remains',
    async (name) => {
      const options = await backedUp(new InMemoryBackupSource());
      for (const part of ['restoring', name])
        mkdirSync(join(options.directory, part), { recursive: true });
      await expect(restored(options)).rejects.toThrow('is not empty');
    },
  );

  it('recognizes all its files after an interruption before the last one', async () => {
    const options = await backedUp(new InMemoryBackupSource());
    await restored(options);
    rmSync(join(options.directory, 'metad.stamp'));
    mkdirSync(join(options.directory, 'restoring'));
    expect((await restored(options)).result.records).toBe(0);
  });

  it('removes unfinished files and the converted backup of a migration', async () => {
    const options = await backedUp(new InMemoryBackupSource());
    const staging = join(options.directory, 'restoring');
    mkdirSync(join(staging, 'converted'), { recursive: true });
    for (const name of ['lock', 'identity.tmp', 'metad.stamp.copy.tmp'])
      writeFileSync(join(staging, name), '');
    await restored(options);
    expect(readdirSync(options.directory)).not.toContain('restoring');
  });

  it('reports the longest time to live of an owner', async () => {
    const cluster = new InMemoryBackupSource();
    cluster.log.send('PlaceTenant', { tenantId: 't', cell: 'eu' });
    cluster.log.send('AssignResource', { tenantId: 't', resourceId: 'r', node: 'n' });
    cluster.log.send('ClaimOwnership', {
      tenantId: 't',
      resourceId: 'r',
      owner: 'a',
      ttlMs: 90_000,
    });
    expect((await restored(await backedUp(cluster))).result.longestLeaseMs).toBe(90_000);
  });

  it('starts again after an interrupted restore, also on a mount point', async () => {
    const cluster = new InMemoryBackupSource();
    cluster.write(3);
    const options = await backedUp(cluster);
    for (const part of ['restoring/archive', 'log', 'lost+found']) {
      mkdirSync(join(options.directory, part), { recursive: true });
    }
    writeFileSync(join(options.directory, 'log/000000000001.log'), 'half');
    const { user } = await restored(options);
    expect(user.records.size).toBe(3);
    const names = readdirSync(options.directory);
    expect(names).toContain('lost+found');
    expect(names).not.toContain('restoring');
  });

  it('fails with different custom kind rules and leaves no files behind', async () => {
    const options = await backedUp(new InMemoryBackupSource());
    const program = { registry: BUILT_IN_KINDS, fingerprint: { pool: 'rules 1' } };
    await expect(restoreDataDirectoryFromBackup({ ...options, program })).rejects.toThrow(
      'different application-defined kinds',
    );
    expect(readdirSync(options.directory)).toEqual([]);
  });
});
