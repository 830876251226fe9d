import { afterEach, describe, expect, it } from '@jest/globals';
import { asPartitionId, type NodeName } from '@metad/foundation';
import type { RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const p1 = asPartitionId(1);
/** Virtual time within which a majority must have a working leader. */
const recoveryMs = 4_000;

type Role = 'leader' | 'follower' | 'anybody';
const CUTS: readonly (readonly [from: Role, to: Role])[] = [
  ['leader', 'follower'],
  ['follower', 'leader'],
  ['leader', 'anybody'],
  ['anybody', 'leader'],
  ['follower', 'anybody'],
  ['anybody', 'follower'],
];

describe.each(['idle', 'busy'])('a link that fails in one direction (%s)', (load) => {
  let cluster: RaftCluster;
  afterEach(() => cluster.stopAll());

  const leaders = () =>
    cluster.names.filter((name) => cluster.member(name).node.status(p1)?.role === 'leader');
  const terms = () => cluster.names.map((name) => cluster.member(name).node.status(p1)?.term);

  async function pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 100) {
      if (load === 'busy') for (const name of leaders()) void cluster.proposeOnly(name, p1, 'x');
      await cluster.pass(100);
    }
  }

  it.each(CUTS)('keeps one working leader if frames from %s to %s are lost', async (from, to) => {
    const started = await startVirtualCluster({ partitions: 1 });
    cluster = started.cluster;
    const nodes = { leader: await cluster.leader(p1), follower: cluster.follower(p1) };
    const has = (name: NodeName, role: Role) => role === 'anybody' || nodes[role] === name;
    await pass(1_500);
    started.hub.route = (sender, receiver) => (has(sender, from) && has(receiver, to) ? [] : [0]);

    await pass(recoveryMs);
    expect(leaders()).toHaveLength(1);
    const leader = leaders()[0] as NodeName;
    const before = terms();
    await pass(5_000);
    expect(terms()).toEqual(before);
    expect(await cluster.propose(leader, p1, 'last')).toMatchObject({ kind: 'applied' });

    started.hub.route = () => [0];
    await cluster.agreed(p1, cluster.appliedOn(leader, p1));
  });
});
