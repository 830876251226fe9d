import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asNodeName, asPartitionId, type NodeName, type PartitionId } from '@metad/foundation';
import type { MemoryNetwork } from '@metad/raft/testing';
import type { RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const p1 = asPartitionId(1);
const p2 = asPartitionId(2);
const [n1, n2, n3, n4, n5] = ['n1', 'n2', 'n3', 'n4', 'n5'].map(asNodeName) as [
  ...[NodeName, NodeName, NodeName, NodeName, NodeName],
];

describe('the members of a partition', () => {
  let cluster: RaftCluster;
  let hub: MemoryNetwork;

  beforeEach(async () => {
    const limits = { snapshotEntries: 20, trailingEntries: 5 };
    ({ cluster, hub } = await startVirtualCluster({ partitions: 2, limits }));
  });
  afterEach(() => cluster.stopAll());

  /** Changes a partition's membership step by step until it has these voters and learners. */
  const settle = (partition: PartitionId, voters: NodeName[], learners: NodeName[] = []) =>
    cluster.eventually(async () => {
      const wanted = { voters, learners };
      const move = (name: NodeName) => cluster.member(name).node.moveTowards(partition, wanted);
      const steps = await cluster.until(Promise.all(cluster.running.map(move)));
      return steps.some((step) => step?.kind === 'settled') ? true : null;
    });

  const writeMany = async (partition: PartitionId, prefix: string, count: number) => {
    for (let at = 0; at < count; at += 1) await cluster.write(partition, `${prefix}${at}`);
  };

  const same = (partition: PartitionId) =>
    cluster.eventually(() => {
      const [first = [], ...others] = cluster.running.map((name) =>
        cluster.appliedOn(name, partition),
      );
      return others.every((other) => other.join() === first.join()) ? first.length : null;
    });

  it('can be added and removed, and new members receive the full state', async () => {
    await writeMany(p1, 'a', 50);
    await writeMany(p2, 'short', 3);
    for (const node of [n4, n5]) await cluster.start(node, true);
    for (const partition of [p1, p2]) {
      await settle(partition, [n1, n2, n3, n4, n5]);
      await cluster.write(partition, 'five');
      expect(await same(partition)).toBeGreaterThan(3);
      await settle(partition, [n3, n4, n5]);
    }
    await cluster.kill(n1);
    await cluster.kill(n2);
    await cluster.write(p1, 'of the new ones');
    expect(cluster.appliedOn(n4, p1).at(-1)).toBe('of the new ones');
  });

  it('can gain a distant voter, which always lags by the entries of a round trip', async () => {
    await cluster.stopAll();
    ({ cluster, hub } = await startVirtualCluster({
      partitions: 1,
      limits: { lateEntriesMax: 1 },
    }));
    const leader = await cluster.leader(p1);
    hub.route = (from, to) => [from === n4 || to === n4 ? 75 : 0];
    await cluster.start(n4, true);
    const { node } = cluster.member(leader);
    await cluster.eventually(async () => {
      void cluster.proposeOnly(leader, p1, 'load');
      void node.moveTowards(p1, { voters: [n1, n2, n3, n4], learners: [] });
      await cluster.pass(10);
      return node.status(p1)?.conf.voters.includes(n4) ? true : null;
    });
  });

  it('can rejoin under the same name with an empty disk', async () => {
    await writeMany(p1, 'a', 30);
    await cluster.kill(n3);
    cluster.loseDisk(n3);
    await cluster.write(p1, 'without it');
    await settle(p1, [n1, n2]);
    await cluster.start(n3, true);
    await settle(p1, [n1, n2, n3]);
    expect(await same(p1)).toBe(31);
    await cluster.eventually(() => cluster.member(n3).node.status(p1)?.state === 'running' || null);
    await cluster.kill(n1);
    await cluster.write(p1, 'with its vote');
  });

  it('do not elect a stale node with the votes of members that lost their disks', async () => {
    for (const node of [n4, n5]) await cluster.start(node, true);
    await settle(p1, [n1, n2, n3, n4, n5]);
    // n5 is isolated from here on, so its configuration still has all five voters.
    const cut = (one: NodeName, other: NodeName): boolean => one === n5 || other === n5;
    hub.route = (from, to) => (cut(from, to) ? [] : [0]);
    for (const node of [n3, n4]) {
      await cluster.kill(node);
      cluster.loseDisk(node);
      await settle(p1, node === n3 ? [n1, n2, n4] : [n1, n2]);
    }
    await cluster.write(p1, 'acknowledged by n1 and n2');
    for (const node of [n3, n4]) await cluster.start(node, true);
    // Now isolate the two nodes that have the command. The other three can reach each other.
    const knows = (node: NodeName): boolean => node === n1 || node === n2;
    hub.route = (from, to) => (knows(from) !== knows(to) ? [] : [0]);
    for (let second = 0; second < 60; second += 1) {
      await cluster.pass(1_000);
      for (const node of [n3, n4, n5]) {
        expect(cluster.member(node).node.status(p1)?.role).not.toBe('leader');
      }
    }
    hub.route = () => [0];
    await settle(p1, [n1, n2, n3, n4, n5]);
    expect(cluster.appliedOn(n5, p1)).toContain('acknowledged by n1 and n2');
  });
});
