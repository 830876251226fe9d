import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asNodeName, asPartitionId } from '@metad/foundation';
import { openArchive, openNodeLog, openSnapshotStore } from '@metad/raft';
import { entry, everything, snapshotAt } from '../contract/log-material.js';
import { stillClock } from '../contract/still-clock.js';
import { goldenDisk } from './golden-disk.js';

// A data directory in storage format 1, with entries of several terms, a replaced tail, a vote, a
// snapshot and an archive file. Every later release must be able to read these bytes.
const GOLDEN = join(import.meta.dirname, 'golden/storage-1');
const p1 = asPartitionId(1);
const chunks = [Uint8Array.of(1, 2, 3), Uint8Array.of(), new Uint8Array(300).fill(7)];
const options = { directory: '/n1', clock: stillClock };
const change = {
  steps: [{ action: 'addLearner' as const, node: asNodeName('n4') }],
  autoLeave: true,
};
const conf = { ...entry(13, 3, ''), kind: 'conf' as const, change };

describe('a data directory of storage format 1', () => {
  it('yields the log, snapshot and archive that were written', async () => {
    const fileSystem = goldenDisk(GOLDEN);
    const log = await openNodeLog({ ...options, cluster: 'c', node: 'n1', fileSystem });
    expect(log.report().findings).toEqual([]);
    expect(log.recovered()).toMatchObject([
      { partition: 1, state: 'sound', hardState: { term: 3, vote: 'n2', commit: 9 } },
      { partition: 2, state: 'sound', hardState: { term: 0, vote: null, commit: 0 } },
    ]);
    const { first, terms, entries, snapshot } = everything(log.partition(p1));
    expect([first, terms]).toEqual([6, [1, 1, 1, 1, 2, 2, 2, 3, 3]]);
    expect(snapshot).toEqual(snapshotAt(5, 1));
    expect(entries.slice(-2)).toEqual([entry(12, 3, 'cut'), conf]);
    expect(log.partition(asPartitionId(2)).snapshot()).toEqual(snapshotAt(40, 2));
    const snapshots = openSnapshotStore({ ...options, fileSystem });
    const found: Uint8Array[] = [];
    for await (const chunk of snapshots.read(p1, asLogIndex(5))) found.push(chunk);
    expect(found).toEqual(chunks);
    const archive = openArchive({ ...options, retention: 'keep', fileSystem });
    const indexes: number[] = [];
    for await (const run of archive.read(p1, asLogIndex(1)))
      indexes.push(...run.map((e) => e.index));
    expect(indexes).toEqual([1, 2, 3, 4, 5]);
    await log.close();
  });
});
