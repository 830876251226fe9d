import { describe, expect, it, jest } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { EntryBacklog } from '../../libs/projection/src/rebuild/entry-backlog.js';
import { PositionCompacted } from '@metad/reads';
import { appendWorkload } from '../fixtures/projection/applied-log.js';
import { PlacedLog } from '../fixtures/projection/placed-log.js';

const partition = asPartitionId(1);
const start = asLogIndex(0);

/** Follows a partition on a node that buffers 30 entries. */
function follow(bytesMax?: number) {
  const cluster = new PlacedLog(1, 30);
  const [node] = cluster.nodes;
  const backlog = new EntryBacklog(node.source, { monotonic: () => 0 }, { bytesMax });
  backlog.keepAfter(partition, start);
  const append = async (count: number) => {
    for (let added = 0; added < count; added += 10) {
      appendWorkload(cluster.log, added, 10);
      node.applyAll();
      await cluster.run();
    }
  };
  const expectEntriesAfter = async (index: number) => {
    for (let at = asLogIndex(index); at < cluster.log.head(partition);) {
      const entries = await backlog.read(partition, at, 17);
      expect(entries).toEqual(await cluster.log.read(partition, at, entries.length || 1));
      at = asLogIndex(at + entries.length);
      backlog.discardThrough(partition, at);
    }
  };
  return { node, backlog, append, expectEntriesAfter };
}

describe('the backlog of a rebuild', () => {
  it('supplies evicted entries without a replay, and frees those that are written', async () => {
    const { node, backlog, append, expectEntriesAfter } = follow();
    await append(300);
    expect(backlog.startDrain()).toEqual([[partition, 300]]);
    await expectEntriesAfter(0);
    expect(node.replayed.entries).toBe(0);
    expect(backlog.startDrain()).toEqual([]);
  });

  it('stops at its limit, and follows the log again after one replay', async () => {
    const { node, backlog, append, expectEntriesAfter } = follow(50_000);
    await append(1_000);
    expect(backlog.isLarge).toBe(true);
    expect(node.replayed.machines).toBe(0);
    await expectEntriesAfter(0);
    expect(node.replayed.machines).toBe(1);
    await append(100);
    await expectEntriesAfter(1_000);
    expect(node.replayed.machines).toBe(1);
  });

  it('lets other tasks run while it copies and supplies many buffered entries', async () => {
    const cluster = new PlacedLog(1, 2_000);
    const [node] = cluster.nodes;
    node.source.keepAfter(partition, start, { readerType: 'watch' });
    appendWorkload(cluster.log, 0, 1_000);
    node.applyAll();
    await cluster.run();
    // Each entry that is copied or supplied counts as one millisecond.
    let work = 0;
    const reduce = (entry) => ((work += 1), entry);
    const backlog = new EntryBacklog(node.source, { monotonic: () => work }, { reduce });
    const workPerTurn: number[] = [];
    const watchTurnsUntil = async (total: number, begin: () => unknown) => {
      let before = work;
      void begin();
      for (let turn = 0; turn < 100; turn += 1) {
        await new Promise(setImmediate);
        workPerTurn.push(work - before);
        before = work;
      }
      expect(work).toBe(total);
    };
    await watchTurnsUntil(1_000, () => backlog.keepAfter(partition, start));
    await watchTurnsUntil(2_000, async () => {
      for (let at = 0; at < 1_000; at = work - 1_000) {
        const entries = await backlog.read(partition, asLogIndex(at), 64);
        work += entries.length;
      }
    });
    expect(Math.max(...workPerTurn)).toBeLessThanOrEqual(128);
    expect(node.replayed.entries).toBe(0);
  });

  it('continues after a failed read', async () => {
    const { node, append, expectEntriesAfter } = follow();
    jest.spyOn(node.source, 'read').mockRejectedValueOnce(new Error('no replica answers'));
    await append(100);
    await expectEntriesAfter(0);
    expect(node.replayed.entries).toBe(0);
  });

  it('supplies no entry that the horizon has passed', async () => {
    const { node, backlog, append } = follow();
    await append(50);
    node.replayed.horizons.set(partition, { index: 20, at: 1 });
    await expect(backlog.read(partition, start, 1)).rejects.toThrow(PositionCompacted);
  });

  it('keeps nothing after its release, although a read was under way', async () => {
    const { backlog, append } = follow();
    const reading = backlog.read(partition, start, 1);
    backlog.release();
    await reading;
    await append(20);
    expect(backlog.startDrain()).toEqual([]);
  });
});
