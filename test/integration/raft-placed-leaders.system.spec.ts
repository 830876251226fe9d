import { afterEach, describe, expect, it } from '@jest/globals';
import { asNodeName, asPartitionId, type NodeName, type PartitionId } from '@metad/foundation';
import type { LeaderPlacement } from '@metad/raft';
import type { RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const names = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'].map(asNodeName);
const nodesOf = (digits: string) => [...digits].map((digit) => asNodeName(`n${digit}`));

describe('leaders of placed partitions, in virtual time', () => {
  let cluster: RaftCluster;
  let placement: LeaderPlacement | null;

  const placementOf = (voters: string[], zones = ''): LeaderPlacement => ({
    voters: new Map(voters.map((digits, at) => [asPartitionId(at + 1), nodesOf(digits)])),
    zones: new Map(names.map((name, at) => [name, zones[at] ?? ''])),
  });

  /** Starts idle nodes, which keep leaders together until the test sets `placement`. */
  async function start(voters: string[]): Promise<void> {
    placement = null;
    ({ cluster } = await startVirtualCluster({
      names,
      partitions: voters.length,
      limits: { spreadMs: 2_000, heartbeatMs: 200 },
      coreUse: () => 0,
      votersOf: (partition) => nodesOf(voters[partition - 1] ?? ''),
      leaderPlacement: () => placement,
    }));
    await cluster.eventually(() => (sum(counts()) === voters.length ? true : null));
  }

  afterEach(() => cluster.stopAll());

  const nodeOf = (name: NodeName) => cluster.member(name).node;
  const sum = (numbers: number[]) => numbers.reduce((total, one) => total + one, 0);
  const counts = () => cluster.running.map((name) => nodeOf(name).stats().leaders);
  const terms = () =>
    cluster.running.map((name) => cluster.partitions.map((id) => nodeOf(name).status(id)?.term));
  const leaderOf = (id: PartitionId) =>
    cluster.running.find((name) => nodeOf(name).status(id)?.role === 'leader');

  async function settledCounts(): Promise<number[]> {
    await cluster.pass(20_000);
    const before = terms();
    await cluster.pass(15_000);
    expect(terms()).toEqual(before);
    return counts();
  }

  it('spreads along chains of transfers, also around a node that fails and returns', async () => {
    const voters = ['123', '123', '123', '123', '345', '346', '456', '456'];
    await start(voters);
    expect(Math.max(...counts())).toBeGreaterThan(2);
    placement = placementOf(voters);
    expect((await settledCounts()).sort()).toEqual([1, 1, 1, 1, 2, 2]);
    await cluster.kill(asNodeName('n1'));
    expect((await settledCounts()).sort()).toEqual([1, 1, 2, 2, 2]);
    await cluster.start(asNodeName('n1'));
    expect((await settledCounts()).sort()).toEqual([1, 1, 1, 1, 2, 2]);
  });

  it('spreads over zones before nodes, and gives an unlisted partition to an idle node', async () => {
    const voters = ['123', '124', '125', '126', '134', '156'];
    await start([...voters, '123456']);
    placement = placementOf(voters, 'abbbbb');
    const [alone, ...others] = await settledCounts();
    expect([alone, others.sort()]).toEqual([3, [0, 1, 1, 1, 1]]);
  });

  it('hands the leadership over before the change that removes the leader', async () => {
    await start(['12345']);
    const id = asPartitionId(1);
    const leaving = leaderOf(id)!;
    const voters = nodesOf('12345').filter((name) => name !== leaving);
    placement = { voters: new Map([[id, voters]]), zones: new Map() };
    const proposers = new Set<NodeName>();
    await cluster.eventually(async () => {
      const leader = leaderOf(id);
      const step = leader && (await nodeOf(leader).moveTowards(id, { voters, learners: [] }));
      if (leader && step?.kind === 'change') proposers.add(leader);
      return step?.kind === 'settled' ? true : null;
    });
    expect(proposers.size).toBe(1);
    expect(proposers).not.toContain(leaving);
  });
});
