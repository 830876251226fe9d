import { beforeAll, describe, expect, it } from '@jest/globals';
import type { PartitionId } from '@metad/foundation';
import { SimulatedDisk } from '@metad/raft/testing';
import { makeBackup } from '../create/make-backup.js';
import {
  verifyAndParseManifest,
  serializeManifestWithChecksum,
  type BackupManifest,
} from '../manifest.js';
import { InMemoryBackupSource } from '../testing/in-memory-backup-source.js';
import { verifyBackup } from './verify-backup.js';

const directory = '/backups/prod';
const manifestPath = `${directory}/backup.json`;
const secret = 'only operators know it';
const cluster = new InMemoryBackupSource();
let whole: SimulatedDisk;
let disk: SimulatedDisk;
let manifest: BackupManifest;

beforeAll(async () => {
  const { clock } = cluster;
  whole = new SimulatedDisk({ clock, seed: 1 });
  cluster.write(60);
  await cluster.snapshot();
  cluster.write(40);
  manifest = await makeBackup({ directory, source: cluster, clock, fileSystem: whole, secret });
});

const verify = (given = secret) =>
  verifyBackup(directory, {
    fileSystem: disk,
    clock: cluster.clock,
    secret: given,
    withReplay: true,
  });

/** Rewrites the manifest as a third party would, with or without the secret. */
function forge(changed: Partial<BackupManifest>, sealedWith = secret): void {
  const file = disk.open(manifestPath, 'create');
  file.write(
    Buffer.from(serializeManifestWithChecksum({ ...manifest, ...changed }, sealedWith)),
    0,
  );
  file.close();
}

describe('backup verification fails', () => {
  it('when any bit of any file is flipped', async () => {
    for (const path of [manifestPath, ...Object.keys(manifest.files)]) {
      for (const share of [0, 0.3, 0.6, 0.99]) {
        disk = whole.clone(1);
        const full = path === manifestPath ? path : `${directory}/${path}`;
        disk.flipBit(full, Math.floor(disk.bytesOf(full).length * share), 2);
        await expect(verify()).rejects.toMatchObject({ code: 'BACKUP_DAMAGED' });
      }
    }
  });

  it('when a file is short or missing, and when there is no manifest', async () => {
    const [path = ''] = Object.keys(manifest.files);
    disk = whole.clone(1);
    disk.open(`${directory}/${path}`, 'write').truncate(50);
    await expect(verify()).rejects.toThrow(/has 50 bytes instead of \d+/);
    disk.remove(`${directory}/${path}`);
    await expect(verify()).rejects.toThrow(`${path} is missing`);
    disk.remove(manifestPath);
    await expect(verify()).rejects.toMatchObject({ code: 'NO_BACKUP' });
  });

  it('when the manifest was sealed without the secret, or lists files outside the backup', async () => {
    disk = whole.clone(1);
    forge({ featureLevel: 2 }, 'guessed');
    await expect(verify()).rejects.toThrow(/not signed with the secret/);
    await expect(verify('')).rejects.toThrow(/signed with a secret/);
    forge({ files: { '../../etc/passwd': { bytes: 1, sha256: '0'.repeat(64) } } });
    await expect(verify()).rejects.toThrow(/cannot be read: files/);
  });

  it('when entries are missing between its files', async () => {
    disk = whole.clone(1);
    const files = Object.entries(manifest.files).filter(([path]) => !path.includes('/p1.'));
    forge({ files: Object.fromEntries(files) });
    await expect(verify()).rejects.toThrow('entries of partition 1 are missing');
  });

  it('when replaying its entries gives a state that differs from its snapshot', async () => {
    const other = new InMemoryBackupSource();
    other.write(59);
    other.log.send('AssignResource', { tenantId: 'acme', resourceId: 'db-1', node: 'elsewhere' });
    await other.snapshot();
    const source: InMemoryBackupSource = Object.assign(
      Object.create(cluster) as InMemoryBackupSource,
      {
        mark: async (partition: PartitionId) => ({
          ...(await cluster.mark(partition)),
          snapshot: other.snapshots.latest(partition),
        }),
        chunks: other.chunks.bind(other),
      },
    );
    disk = new SimulatedDisk({ clock: cluster.clock, seed: 1 });
    await makeBackup({ directory, source, clock: cluster.clock, fileSystem: disk, secret });
    await expect(verify()).rejects.toThrow(
      /gives a state that differs from the snapshot at index 60/,
    );
  });
});

describe('a manifest', () => {
  it('lists the files that a restore needs, and other files are ignored', async () => {
    disk = whole.clone(1);
    disk.open(`${directory}/archive/p1.000000000000200-000000000000300.1.arc`, 'create').close();
    disk.open(`${directory}/notes.txt`, 'create').close();
    await expect(verify()).resolves.toEqual(manifest);
    const sealed = Buffer.from(disk.bytesOf(manifestPath)).toString();
    expect(verifyAndParseManifest(sealed, secret)).toEqual(manifest);
  });
});
