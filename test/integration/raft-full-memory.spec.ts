import { afterEach, describe, expect, it } from '@jest/globals';
import { asNodeName, asPartitionId, type NodeName } from '@metad/foundation';
import type { ClusterOptions, RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const [n1, n2, n3, n4] = ['n1', 'n2', 'n3', 'n4'].map(asNodeName);
const [p1, p2] = [1, 2].map(asPartitionId);

describe('a cluster whose memory fills up, in virtual time', () => {
  let cluster: RaftCluster;
  let full: NodeName[];

  /** Starts a cluster in which n1 leads both partitions. */
  async function start(options: Partial<ClusterOptions> = {}): Promise<void> {
    full = [];
    const isMemoryFull = (self: NodeName) => full.includes(self);
    ({ cluster } = await startVirtualCluster({ partitions: 2, isMemoryFull, ...options }));
    await cluster.pass(2_000);
    for (const id of cluster.partitions) {
      const { node } = cluster.member(n1);
      await cluster.until(cluster.member(node.leaderOf(id)!).node.transferLeadership(id, n1));
    }
  }

  afterEach(() => cluster.stopAll());

  const leader = () => cluster.member(n1).node;

  async function shortageWith(...nodes: NodeName[]) {
    full = nodes;
    await cluster.pass(1_000);
    return leader().memoryShortage(p1);
  }

  it('reports a shortage while no majority has memory, although the leader has', async () => {
    await start();
    expect(await shortageWith(n2, n3)).toEqual([n2, n3]);
    expect(await shortageWith(n3)).toBeNull();
  });

  it('does not count the memory of a node that is down', async () => {
    await start();
    await cluster.kill(n3);
    expect(await shortageWith(n2)).toEqual([n2]);
    expect(await shortageWith()).toBeNull();
  });

  it('with a replication factor, limits the partitions of any full node that runs', async () => {
    const voters = new Map([
      [p1, [n1, n2, n4]],
      [p2, [n1, n2, n3]],
    ]);
    const placement = { voters, zones: new Map() };
    await start({
      names: [n1, n2, n3, n4],
      votersOf: (id) => voters.get(id) ?? [],
      leaderPlacement: () => placement,
    });
    expect(await shortageWith(n4)).toEqual([n4]);
    expect(leader().memoryShortage(p2)).toBeNull();
    await cluster.kill(n4);
    expect(await shortageWith(n4)).toBeNull();
  });

  it('remembers for a minute what a node reported before it fell silent', async () => {
    await start();
    await shortageWith(n3);
    await cluster.kill(n3);
    await cluster.pass(55_000);
    expect(leader().resourcesOf(n3)).toEqual({ diskSpace: 'enough', isMemoryFull: true });
    await cluster.pass(10_000);
    expect(leader().resourcesOf(n3)).toBeNull();
  });
});
