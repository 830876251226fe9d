import { afterEach, describe, expect, it } from '@jest/globals';
import { asNodeName, asPartitionId, type NodeName } from '@metad/foundation';
import { MemoryNetwork } from '@metad/raft/testing';
import { RaftCluster, type ClusterOptions } from './raft/raft-cluster.js';
import { VirtualTime } from './raft/test-time.js';

const nodesOf = (digits: string) => [...digits].map((digit) => asNodeName(`n${digit}`));
const [n1, n2, n3] = nodesOf('123');
const p1 = asPartitionId(1);

describe('leader zones, in virtual time', () => {
  let cluster: RaftCluster;

  /** `standby` lists the nodes outside the leader zones, which are 150 ms from all others. */
  async function start(standby: string, options: Partial<ClusterOptions> = {}) {
    const time = new VirtualTime();
    const hub = new MemoryNetwork(time.clock);
    const isStandby = (name: NodeName) => nodesOf(standby).includes(name);
    hub.route = (from, to) => [isStandby(from) || isStandby(to) ? 75 : 0];
    const transport = async (self: NodeName) => hub.transport(self);
    const limits = { spreadMs: 1_000, heartbeatMs: 200, slowMs: 400 };
    cluster = new RaftCluster({ time, transport, partitions: 6, limits, isStandby, ...options });
    await cluster.startAll();
  }

  function placed(voters: string[], zones: string): Partial<ClusterOptions> {
    const names = nodesOf('123456'.slice(0, zones.length));
    const placement = {
      voters: new Map(voters.map((digits, at) => [asPartitionId(at + 1), nodesOf(digits)])),
      zones: new Map(names.map((name, at) => [name, zones.charAt(at)])),
    };
    return {
      names,
      partitions: voters.length,
      votersOf: (partition) => placement.voters.get(partition) ?? [],
      leaderPlacement: () => placement,
    };
  }

  afterEach(() => cluster.stopAll());

  const nodeOf = (name: NodeName) => cluster.member(name).node;
  const counts = () => cluster.running.map((name) => nodeOf(name).stats().leaders);
  const terms = () =>
    cluster.running.map((name) => cluster.partitions.map((id) => nodeOf(name).status(id)?.term));

  async function settledCounts(): Promise<number[]> {
    await cluster.pass(12_000);
    const before = terms();
    await cluster.pass(8_000);
    expect(terms()).toEqual(before);
    return counts();
  }

  it('lead all partitions while they can, and get them back', async () => {
    await start('23', { coreUse: () => 0 });
    expect(await settledCounts()).toEqual([6, 0, 0]);
    await cluster.kill(n1);
    expect((await settledCounts()).sort()).toEqual([0, 6]);
    await cluster.start(n1);
    expect(await settledCounts()).toEqual([6, 0, 0]);
  });

  it('share spread leaders, also after a manual transfer', async () => {
    await start('1');
    expect(await settledCounts()).toEqual([0, 3, 3]);
    await cluster.until(nodeOf(await cluster.leader(p1)).transferLeadership(p1, n1));
    expect(await settledCounts()).toEqual([0, 3, 3]);
  });

  it('win the elections after a failure', async () => {
    await start('1', { limits: {} });
    await cluster.pass(3_000);
    await cluster.kill(n2);
    await cluster.pass(3_000);
    expect(counts()).toEqual([0, 6]);
  });

  it('take over from a draining node before any other node does', async () => {
    await start('1', { limits: {} });
    await cluster.pass(3_000);
    await cluster.until(nodeOf(n2).drain(5_000));
    expect(counts()).toEqual([0, 0, 6]);
    await cluster.until(nodeOf(n3).drain(5_000));
    expect(counts()).toEqual([6, 0, 0]);
  });

  it('have no effect if no node is in them', async () => {
    await start('123');
    expect(await settledCounts()).toEqual([2, 2, 2]);
  });

  it('lead every placed partition of which they have a voter', async () => {
    await start('3456', placed(['123', '124', '135', '246', '345', '345', '456', '456'], 'abcdef'));
    expect(await settledCounts()).toEqual([2, 2, 1, 1, 1, 1]);
  });

  it('are tried less and less often while a transfer fails', async () => {
    await start('23', { partitions: 1, opens: (self) => self !== n1 });
    await cluster.pass(40_000);
    let pausedSteps = 0;
    for (let step = 0; step < 100; step += 1) {
      await cluster.pass(200);
      if ([n2, n3].some((name) => nodeOf(name).status(p1)?.transferTarget)) pausedSteps += 1;
    }
    expect(pausedSteps).toBeLessThan(10);
  });
});
