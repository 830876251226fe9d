import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asNodeName, asPartitionId, type NodeName, type PartitionId } from '@metad/foundation';
import { openNodeLog } from '@metad/raft';
import { MemoryNetwork, SimulatedDisk } from '@metad/raft/testing';
import { stillClock } from '../contract/still-clock.js';
import { RaftCluster, type Outcome } from './raft/raft-cluster.js';
import { VirtualTime } from './raft/test-time.js';

const segmentBytes = 64 * 1024;
const freeBytesMin = 4 * segmentBytes;
const [p1, p2, urgent] = [1, 2, 3].map(asPartitionId);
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
      partitions: 3,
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
    for (const name of cluster.running) {
      Object.assign(cluster.member(name).machines.get(urgent)!, { isUrgent: true });
    }
    await lead(p1);
    await write(1);
  });

  afterEach(async () => {
    const fatal = fatalErrors();
    await cluster.until(cluster.stopAll());
    expect(fatal).toEqual([]);
  });

  const nodeOf = (name: NodeName) => cluster.member(name).node;
  const fatalErrors = () => cluster.running.flatMap((name) => cluster.member(name).fatal);
  const lead = async (partition: PartitionId) =>
    cluster.until(nodeOf(await cluster.leader(partition)).transferLeadership(partition, n1));

  function resize(name: NodeName, freeBytes: number) {
    const disk = disks.get(name) as SimulatedDisk;
    disk.capacityBytes = 2 ** 40;
    disk.capacityBytes += freeBytes - disk.freeBytes('/data');
  }

  /** Resizes the disks so that each has `bytes` free, and lets the nodes notice. */
  async function leave(bytes: number, ...names: NodeName[]) {
    for (const name of names) resize(name, bytes);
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

  describe.each([
    ['a follower', [n3]],
    ['the leader', [n1]],
    ['all nodes', [n1, n2, n3]],
  ])('with no free space on %s', (_who, full) => {
    it.each([
      [12, 'one partition', [p1]],
      [100, 'one partition', [p1]],
      [6, 'each of three partitions', [p1, p2, urgent]],
      [12, 'an urgent partition', [urgent]],
    ])('survives bursts of %i commands to %s', async (count, _what, partitions) => {
      for (const partition of partitions) await lead(partition);
      for (const name of full) resize(name, 0);
      const sent: { partition: PartitionId; command: string; outcome: Promise<Outcome> }[] = [];
      for (let burst = 0; burst < 12; burst += 1) {
        for (const partition of partitions) {
          for (let at = 0; at < count; at += 1) {
            const command = `${burst}/${at}`.padEnd(2_000, 'x');
            sent.push({ partition, command, outcome: cluster.proposeOnly(n1, partition, command) });
          }
        }
        await cluster.pass(20);
      }
      await cluster.pass(500);
      expect(fatalErrors()).toEqual([]);

      await leave(1_000 * segmentBytes, ...full);
      const outcomes = await cluster.until(Promise.all(sent.map(({ outcome }) => outcome)));
      expect(outcomes.map(({ kind }) => kind)).not.toContain('unknown');
      for (const partition of partitions) {
        const applied = sent
          .filter((one, at) => one.partition === partition && outcomes[at]?.kind === 'applied')
          .map(({ command }) => command);
        await cluster.write(partition, 'last');
        await cluster.agreed(partition, [...(partition === p1 ? written : []), ...applied, 'last']);
      }
    });
  });

  it('keeps space for an urgent partition after the others have run out', async () => {
    await leave(0, n1, n2, n3);
    while ((await cluster.propose(n1, p1, text())).kind === 'applied');
    await cluster.write(urgent, text());
    await cluster.agreed(urgent, [text()]);
  });

  it('reports a follower as left behind if the rest of its log is too small for a command', async () => {
    await leave(0, n3);
    for (const at of [1, 2, 3]) await cluster.write(p1, `${at}`.padEnd(0.6 * segmentBytes, 'x'));
    await cluster.pass(1_000);
    expect(nodeOf(n3).isLeftBehind()).toBe(true);
  });

  it('leaves space that is too small for a segment to snapshots and the archive', async () => {
    await leave(segmentBytes - 1, n3);
    await write(50);
    expect(disks.get(n3)?.freeBytes('/data')).toBe(segmentBytes - 1);
    expect(disks.get(n3)?.list('/data/log')).not.toContain('prepared.tmp');
  });
});
