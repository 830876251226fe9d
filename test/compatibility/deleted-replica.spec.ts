import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asNodeName, asPartitionId, asRaftTerm } from '@metad/foundation';
import { dumpLog, openNodeLog, readPartitionFromDisk, verifyDirectory } from '@metad/raft';
import { entry, everything } from '../contract/log-material.js';
import { stillClock } from '../contract/still-clock.js';
import { goldenDisk } from './golden-disk.js';

// The golden directory holds a finished deletion (partition 1), an unfinished deletion (2) and a
// partition that was deleted and created again (3).
const GOLDEN = join(import.meta.dirname, 'golden/tombstones-level-3.d');
const [p1, p3] = [1, 3].map(asPartitionId);
const directory = '/n1';
const options = { directory, clock: stillClock, cluster: 'c', node: 'n1', segmentBytes: 2048 };
const hardState = { term: asRaftTerm(3), vote: asNodeName('n2'), commit: asLogIndex(0) };

describe('a data directory with deleted replicas', () => {
  it('yields the tombstones that were written', async () => {
    const log = await openNodeLog({ ...options, fileSystem: goldenDisk(GOLDEN) });
    expect(log.report().findings).toEqual([]);
    expect(log.tombstones()).toEqual([
      { partition: 1, hardState, stage: 'finished', damage: null },
      { partition: 2, hardState, stage: 'started', damage: null },
    ]);
    expect(log.recovered()).toMatchObject([{ partition: 3, hardState, state: 'corrupt' }]);
    expect(everything(log.partition(p3)).entries).toEqual([entry(1, 1)]);
    await log.close();
  });

  it('is understood by the offline tools', async () => {
    const where = { directory, fileSystem: goldenDisk(GOLDEN) };
    expect(await verifyDirectory(where)).toMatchObject({
      partitions: [{ partition: 3 }],
      deletedPartitions: [1, 2],
      actions: expect.arrayContaining(['finish the deletion of partition 2']),
    });
    expect(readPartitionFromDisk({ ...where, partition: p1 })).toBeNull();
    expect([...dumpLog({ ...where, partition: p1 })].at(-1).standing.deletion).toBe('finished');
  });
});
