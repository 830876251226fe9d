import { afterEach, describe, expect, it } from '@jest/globals';
import { asNodeName, type NodeName } from '@metad/foundation';
import { MemoryNetwork } from '@metad/raft/testing';
import { RaftCluster, type ClusterOptions } from './raft/raft-cluster.js';
import { VirtualTime } from './raft/test-time.js';

const [n1, n2, n3] = ['n1', 'n2', 'n3'].map(asNodeName) as [NodeName, NodeName, NodeName];

describe('the bypassed ends of a cut link', () => {
  let cluster: RaftCluster;
  afterEach(() => cluster.until(cluster.stopAll()));

  const nodeOf = (name: NodeName) => cluster.member(name).node;
  const leaderCounts = () => cluster.names.map((name) => nodeOf(name).stats().leaders);

  /** Cuts the link between n1 and n3 once the leaders are in place. Returns the function that heals it. */
  async function startAndCut(options: Partial<ClusterOptions>): Promise<() => void> {
    const time = new VirtualTime();
    const hub = new MemoryNetwork(time.clock);
    const transport = (self) => Promise.resolve(hub.transport(self));
    cluster = new RaftCluster({ time, transport, limits: { spreadMs: 1_000 }, ...options });
    await cluster.startAll();
    await cluster.pass(8_000);
    expect(leaderCounts()[0]).toBeGreaterThan(0);
    let isCut = true;
    hub.route = (from, to) => (isCut && from !== n2 && to !== n2 ? [] : [0]);
    await cluster.pass(3_500);
    for (const end of [n1, n3]) nodeOf(end).setBypassed(true);
    return () => void (isCut = false);
  }

  const placement = {
    voters: new Map([1, 2, 3].map((id) => [id, [n1, n2, n3]])),
    zones: new Map([n1, n2, n3].map((name) => [name, name])),
  };

  it.each([
    ['one node leads', { coreUse: () => 0 }, [0, 3, 0]],
    ['the leaders are spread', {}, [1, 1, 1]],
    ['there is a replication factor', { leaderPlacement: () => placement }, [1, 1, 1]],
  ])('follow the node in between if %s', async (_, options, countsAfterHealing) => {
    const heal = await startAndCut(options);
    await cluster.pass(2_000);
    const terms = () => cluster.partitions.map((id) => nodeOf(n2).status(id)?.term);
    const before = terms();
    await cluster.pass(5_000);
    expect([leaderCounts(), terms()]).toEqual([[0, 3, 0], before]);
    expect(cluster.names.filter((name) => nodeOf(name).isAvoided())).toEqual([n1, n3]);
    for (const id of cluster.partitions) {
      expect(await cluster.propose(n2, id, 'x')).toMatchObject({ kind: 'applied' });
      await cluster.agreed(id, cluster.appliedOn(n2, id));
    }

    heal();
    for (const end of [n1, n3]) nodeOf(end).setBypassed(false);
    await cluster.pass(8_000);
    expect(leaderCounts()).toEqual(countsAfterHealing);
  });
});
