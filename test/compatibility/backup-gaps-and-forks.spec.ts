import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { SimulatedDisk } from '@metad/raft/testing';
import { encodeJsonLogEntry, SystemStateMachine } from '@metad/state-machine';
import { makeBackup } from '@metad/backup/create/make-backup.js';
import {
  allRestorableTimeRanges,
  serializeManifestWithChecksum,
  verifyAndParseManifest,
} from '@metad/backup/manifest.js';
import { findAllBackedUpLogRanges } from '@metad/backup/read/history.js';
import { InMemoryBackupSource } from '@metad/backup/testing/in-memory-backup-source.js';
import { createUnreleased } from './released-files.js';

async function readGolden(name, generate: () => Promise<string>) {
  const path = join(import.meta.dirname, 'golden', name);
  await createUnreleased(path, 4, async () => Buffer.from(await generate()));
  return readFileSync(path, 'utf8');
}

it('reads the manifest of a backup with a gap', async () => {
  const text = await readGolden('backup-manifest-level-4.golden', async () => {
    const source = new InMemoryBackupSource(4);
    const { clock } = source;
    const fileSystem = new SimulatedDisk({ clock, seed: 1 });
    const make = () => makeBackup({ directory: '/backup', source, clock, fileSystem });
    source.write(2);
    await make();
    source.write(3);
    await source.snapshot();
    source.firstHeld.set(1, 6);
    source.write(4);
    return serializeManifestWithChecksum(await make(), 'secret');
  });
  const manifest = verifyAndParseManifest(text, 'secret');
  expect(findAllBackedUpLogRanges(manifest, 1)).toEqual([
    { after: 0, last: 2, snapshots: [] },
    { after: 5, last: 9, snapshots: [5] },
  ]);
  const secondsAgo = (time) => (Date.parse(manifest.madeAt) - Date.parse(time)) / 1_000;
  const times = allRestorableTimeRanges(manifest).flatMap(({ from, until }) => [from, until]);
  expect(times.map(secondsAgo)).toEqual([9, 7, 4, 0]);
});

function replay(entries: string[]) {
  const machine = new SystemStateMachine(() => undefined);
  entries.forEach((text, at) => {
    const data = Buffer.from(text, 'base64');
    machine.apply({ index: at + 1, term: 1, kind: 'command', data, change: null }, undefined);
  });
  return machine;
}

it('reads the forks of a restored cluster from its log and from its snapshot', async () => {
  const text = await readGolden('forks-level-4.json', async () => {
    const common = { clusterId: 'c1', featureLevel: 4 };
    const restore = { type: 'BeginIncarnation', expected: [] };
    const entries = [
      { type: 'InitCluster', incarnation: 'i1', began: { partitions: 1, disks: { n1: 'd1' } } },
      { ...restore, from: 'i1', incarnation: 'i2', disks: { n1: 'd2' }, lastIndexes: [1, 20] },
      {
        ...restore,
        from: 'i2',
        incarnation: 'i3',
        disks: { n1: 'd3' },
        lastIndexes: [2, 35],
        markerIndexes: [3, 38],
      },
      { type: 'ExpectMember', node: 'n2' },
    ].map((command) => {
      const stamp = { time: 1_000, monotonic: 0, level: 4 };
      const payload = 'incarnation' in command ? { ...command, ...common } : command;
      return Buffer.from(encodeJsonLogEntry('system', stamp, payload)).toString('base64');
    });
    const machine = replay(entries);
    let snapshot = '';
    for await (const chunk of machine.capture().chunks()) snapshot += Buffer.from(chunk).toString();
    return `${JSON.stringify({ entries, snapshot, digest: machine.digest() }, null, 2)}\n`;
  });
  const { entries, snapshot, digest } = JSON.parse(text);
  const restored = replay([]);
  await restored.restore({ index: entries.length }, [Buffer.from(snapshot)]);
  for (const machine of [replay(entries), restored]) {
    expect(machine.digest()).toBe(digest);
    expect(machine.state()?.forks).toEqual([
      { incarnation: 'i1', lastIndexes: [1, 20] },
      { incarnation: 'i2', lastIndexes: [2, 35], markerIndexes: [3, 38] },
    ]);
  }
});
