import { afterEach, describe, expect, it } from '@jest/globals';
import type { NodeName } from '@metad/foundation';
import type { RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

describe('keeping leaders together on one node, in virtual time', () => {
  let cluster: RaftCluster;
  /** CPU usage of each node, in cores. */
  let use: Record<string, number>;

  async function start(given: typeof use): Promise<void> {
    use = given;
    const coreUse = (self: NodeName): number => use[self] ?? 0;
    const limits = { spreadMs: 2_000 };
    ({ cluster } = await startVirtualCluster({ partitions: 9, limits, coreUse }));
    for (const id of cluster.partitions) await cluster.leader(id);
  }

  afterEach(() => cluster.stopAll());

  const counts = () => cluster.running.map((name) => cluster.member(name).node.stats().leaders);
  const terms = () => cluster.running.map((name) => cluster.member(name).node.status(ANY)?.term);
  const ANY = 1 as Parameters<RaftCluster['leader']>[0];

  it('elects one node for all partitions, and the next node when the first fails', async () => {
    await start({});
    expect(counts()).toEqual([9, 0, 0]);
    await cluster.kill('n1' as NodeName);
    for (const id of cluster.partitions) await cluster.leader(id);
    expect(counts()).toEqual([9, 0]);
    const before = terms();
    await cluster.start('n1' as NodeName);
    await cluster.pass(60_000);
    expect(counts()).toEqual([0, 9, 0]);
    expect(terms().slice(1)).toEqual(before);
  });

  it('promptly sends followers the log mark of a restarted node', async () => {
    await start({});
    const [n2, n3] = ['n2', 'n3'] as NodeName[] as [NodeName, NodeName];
    await cluster.pass(5_000);
    await cluster.kill(n3);
    await cluster.pass(5_000);
    await cluster.start(n3);
    await cluster.pass(10); // Less than a tick.
    const { log } = cluster.member(n2);
    await cluster.kill(n2);
    const lifeOf = (mark?: Uint8Array) => mark?.subarray(0, 4);
    expect(lifeOf(log.keptMarks().get(n3))).toEqual(lifeOf(cluster.member(n3).log.mark()));
  });

  it('does not move leaders while only nodes that lead nothing are busy', async () => {
    await start({ n1: 0.2, n2: 1.9, n3: 1.9 });
    await cluster.pass(120_000);
    expect(counts()).toEqual([9, 0, 0]);
  });

  it('spreads leaders when their node is busy, and brings them together after a period of low load', async () => {
    await start({});
    use = { n1: 1.1, n2: 0.3, n3: 0.3 };
    await cluster.pass(20_000);
    expect(counts()).toEqual([3, 3, 3]);
    use = { n1: 0.7, n2: 0.7, n3: 0.7 };
    await cluster.pass(300_000);
    expect(counts()).toEqual([3, 3, 3]);
    use = { n1: 0.3, n2: 0.3, n3: 0.3 };
    await cluster.pass(40_000);
    expect(counts()).toEqual([3, 3, 3]);
    await cluster.pass(40_000);
    expect(counts()).toEqual([9, 0, 0]);
  });
});
