import { beforeEach, describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { ManualClock } from '../../../client/src/testing/index.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import { Watermark } from '../processor/watermark.js';
import { RemoteLagMonitor } from './remote-lag-monitor.js';

const partition = asPartitionId(1);
let clock: ManualClock;
let monitor: RemoteLagMonitor;
let committed: number | null;
let stored: number;

beforeEach(() => {
  clock = new ManualClock();
  const watermark = new Watermark(clock);
  monitor = new RemoteLagMonitor({
    clock,
    partitions: () => [partition],
    committed: async () => (committed === null ? null : asLogIndex(committed)),
    processor: {
      versions: [{ name: 'resource' } as ProjectionVersion],
      watermark: () => watermark,
      pollCheckpoints: async () => watermark.set(partition, asLogIndex(stored)),
    },
  });
});

/** Measures one second later, and returns the missing entries, the lag and its upper bound. */
async function measure(commitIndex: number | null, checkpoint: number): Promise<number[]> {
  [committed, stored] = [commitIndex, checkpoint];
  await clock.advance(1_000);
  await monitor.measure();
  return [
    monitor.lagEntries('resource', partition),
    monitor.lagMs('resource'),
    monitor.lagBoundMs('resource'),
  ];
}

describe('the lag in a partition without a local replica', () => {
  it('has no bound until the tables have reached a commit index', async () => {
    expect(await measure(10, 5)).toEqual([5, 0, Infinity]);
    expect(await measure(20, 15)).toEqual([5, 0, 1_000]);
    expect(await measure(20, 20)).toEqual([0, 0, 0]);
  });

  it('grows while the tables stand still', async () => {
    await measure(10, 10);
    for (let index = 11; index < 110; index += 1) await measure(index, 10);
    expect(await measure(110, 10)).toEqual([100, 99_000, 100_000]);
    expect(await measure(110, 110)).toEqual([0, 0, 0]);
  });

  it('has a growing bound while no leader answers', async () => {
    await measure(10, 10);
    expect(await measure(null, 10)).toEqual([0, 0, 1_000]);
    expect(monitor.unanswered).toEqual([partition]);
  });
});
