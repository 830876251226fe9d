import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { makeBackup } from '../create/make-backup.js';
import { readManifest } from '../read/open-backup.js';
import { verifyBackup } from '../read/verify-backup.js';
import { InMemoryBackupSource } from '../testing/memory-cluster.js';
import { S3Server } from '../testing/s3-server.js';
import { resolveStagingDirectory } from './s3-backup-location.js';

const place = 's3://backups/metad/prod';
const secret = 'only operators know it';
let store: S3Server;
let cluster: InMemoryBackupSource;
let folder: string;
const before = { ...process.env };

beforeEach(async () => {
  store = await S3Server.start();
  cluster = new InMemoryBackupSource();
  folder = await mkdtemp(join(tmpdir(), 'metad-s3-'));
  Object.assign(process.env, store.env);
});
afterEach(async () => {
  process.env = { ...before };
  await store.stop();
  await rm(folder, { recursive: true });
});

const make = (machine = 'one') => {
  const made = resolveStagingDirectory(place, secret, {
    ...process.env,
    METAD_BACKUP_STAGING: join(folder, machine),
  });
  return makeBackup({ ...made, secret, source: cluster, clock: cluster.clock });
};
const verify = () => verifyBackup(place, { secret, clock: cluster.clock, withReplay: true });

describe('a backup in S3', () => {
  it('can be uploaded, verified and updated, also from another machine', async () => {
    cluster.write(40);
    await cluster.snapshot();
    const made = await make();
    const names = ['backup.json', ...Object.keys(made.files)].map(
      (name) => `backups/metad/prod/${name}`,
    );
    expect([...store.objects.keys()].sort()).toEqual(names.sort());
    await expect(verify()).resolves.toEqual(made);
    for (const machine of ['two', 'one', 'one', 'two']) {
      cluster.write(4);
      await make(machine);
    }
    expect((await verify()).partitions[1]?.last).toBe(56);
    expect(cluster.noted).toBe(cluster.log.now);
  });

  it('stays unchanged if an upload fails, and is completed by the next run', async () => {
    cluster.write(10);
    const first = await make();
    const { noted } = cluster;
    cluster.write(10);
    store.failing = 6;
    await expect(make()).rejects.toThrow(/cannot write .*archive.*: 507 InsufficientStorage/);
    await expect(verify()).resolves.toEqual(first);
    expect(cluster.noted).toBe(noted);
    await make();
    expect((await verify()).partitions[1]?.last).toBe(20);
  });

  it('reports damaged objects, invalid addresses and invalid credentials', async () => {
    cluster.write(10);
    await make();
    const key = [...store.objects.keys()].find((name) => name.includes('/archive/p1')) ?? '';
    store.objects.set(key, Buffer.from(store.objects.get(key) ?? '').fill(1, 30, 31));
    await expect(verify()).rejects.toThrow(/is damaged: its checksum differs/);
    await expect(readManifest('s3://backups/other')).rejects.toMatchObject({ code: 'NO_BACKUP' });
    process.env['AWS_SECRET_ACCESS_KEY'] = 'wrong';
    await expect(readManifest(place)).rejects.toThrow(/403 SignatureDoesNotMatch/);
    delete process.env['AWS_SECRET_ACCESS_KEY'];
    await expect(readManifest(place)).rejects.toThrow('set AWS_SECRET_ACCESS_KEY');
    await expect(readManifest('s3://')).rejects.toThrow(
      'does not have the form s3://bucket/prefix',
    );
  });
});
