import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asNodeName, asPartitionId, type NodeName } from '@metad/foundation';
import { openNodeLog } from '@metad/raft';
import { MemoryNetwork, SimulatedDisk } from '@metad/raft/testing';
import { stillClock } from '../contract/still-clock.js';
import { RaftCluster } from './raft/raft-cluster.js';
import { VirtualTime } from './raft/test-time.js';

const segmentBytes = 64 * 1024;
const freeBytesMin = 4 * segmentBytes;
const p1 = asPartitionId(1);
const [n1, n2, n3] = ['n1', 'n2', 'n3'].map(asNodeName) as [NodeName, NodeName, NodeName];

describe('a cluster whose disks fill up, in virtual time', () => {
  let cluster: RaftCluster;
  let disks: Map<NodeName, SimulatedDisk>;
  let written: string[];

  beforeEach(async () => {
    const time = new VirtualTime();
    const memoryNetwork = new MemoryNetwork(time.clock);
    disks = new Map(
      [n1, n2, n3].map((name) => [name, new SimulatedDisk({ clock: stillClock, seed: 1 })]),
    );
    written = [];
    cluster = new RaftCluster({
      partitions: 1,
      time,
      limits: { spreadMs: 2_000 },
      transport: async (self) => memoryNetwork.transport(self),
      log: (node) =>
        openNodeLog({
          directory: '/data',
          cluster: 'c',
          node,
          clock: time.clock,
          fileSystem: disks.get(node) as SimulatedDisk,
          segmentBytes,
          disk: { freeBytesMin },
        }),
    });
    await cluster.startAll();
    await cluster.until(nodeOf(await cluster.leader(p1)).transferLeadership(p1, n1));
    await write(1);
  });

  afterEach(async () => {
    const fatal = cluster.running.flatMap((name) => cluster.member(name).fatal);
    await cluster.until(cluster.stopAll());
    expect(fatal).toEqual([]);
  });

  const nodeOf = (name: NodeName) => cluster.member(name).node;

  /** Resizes the disks so that each has `bytes` free, and lets the nodes notice. */
  async function leave(bytes: number, ...names: NodeName[]) {
    for (const name of names) {
      const disk = disks.get(name) as SimulatedDisk;
      disk.capacityBytes = 2 ** 40;
      disk.capacityBytes += bytes - disk.freeBytes('/data');
    }
    await cluster.pass(3_000);
  }

  const text = () => `${written.length}`.padEnd(2_000, 'x');

  async function write(count: number) {
    for (let left = count; left > 0; left -= 1) {
      await cluster.write(p1, text());
      written.push(text());
    }
  }

  it('reports a shortage as soon as no quorum has space, and until one has again', async () => {
    await leave(freeBytesMin - 1, n2);
    expect(nodeOf(n1).diskShortage(p1)).toBe(null);
    await leave(freeBytesMin - 1, n3);
    expect(nodeOf(n1).diskShortage(p1)).toEqual({ space: 'low', nodes: [n2, n3] });
    await write(3);
    await leave(2 * freeBytesMin, n2);
    expect(nodeOf(n1).diskShortage(p1)).toBe(null);
  });

  it('does not count the space of a node that is down', async () => {
    await cluster.until(cluster.kill(n3));
    await leave(freeBytesMin - 1, n2);
    expect(nodeOf(n1).diskShortage(p1)).toEqual({ space: 'low', nodes: [n2] });
  });

  it('moves the leadership from a nearly full disk to a quorum that has space', async () => {
    await leave(freeBytesMin - 1, n1);
    const leader = await cluster.leader(p1);
    expect([leader === n1, nodeOf(leader).diskShortage(p1)]).toEqual([false, null]);
  });

  it('keeps its leader if all disks are nearly full', async () => {
    const before = nodeOf(n1).status(p1)?.term;
    await leave(freeBytesMin - 1, n1, n2, n3);
    await cluster.pass(10_000);
    expect(nodeOf(n1).diskShortage(p1)).toEqual({ space: 'low', nodes: [n1, n2, n3] });
    expect(nodeOf(n1).status(p1)?.term).toBe(before);
  });

  it('continues without a full follower, which survives and later catches up', async () => {
    await leave(0, n3);
    await write(120);
    expect(cluster.appliedOn(n3, p1).length).toBeLessThan(100);
    expect([n1, n2, n3].map((name) => nodeOf(name).isLeftBehind())).toEqual([false, false, true]);
    await leave(100 * segmentBytes, n3);
    await cluster.agreed(p1, written);
    expect(nodeOf(n3).isLeftBehind()).toBe(false);
  });

  it.each([
    ['both followers', [n2, n3]],
    ['all nodes', [n1, n2, n3]],
  ])('drops proposals before a write fails on %s, and still confirms reads', async (_who, full) => {
    await leave(0, ...full);
    for (;;) {
      const outcome = await cluster.propose(n1, p1, text());
      if (outcome.kind === 'dropped') {
        expect(outcome.reason).toBe('storageFull');
        break;
      }
      // The last entry may wait in the leader's log until a follower has space for it.
      written.push(text());
      expect(written.length).toBeLessThan(100);
    }
    expect(nodeOf(n1).diskShortage(p1)?.space).toBe('exhausted');
    expect(nodeOf(n2).isLeftBehind()).toBe(false);
    expect(await cluster.until(nodeOf(n1).readIndex(p1, 1_000))).toBeGreaterThan(40);
    await leave(100 * segmentBytes, ...full);
    await write(1);
    await cluster.agreed(p1, written);
  });

  it('leaves space that is too small for a segment to snapshots and the archive', async () => {
    await leave(segmentBytes - 1, n3);
    await write(50);
    expect(disks.get(n3)?.freeBytes('/data')).toBe(segmentBytes - 1);
    expect(disks.get(n3)?.list('/data/log')).not.toContain('prepared.tmp');
  });
});
