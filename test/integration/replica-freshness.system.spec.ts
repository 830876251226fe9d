import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { asPartitionId, type NodeName } from '@metad/foundation';
import type { MemoryNetwork } from '@metad/raft/testing';
import { ReplicaFreshnessMonitor } from '../../src/consensus/replicas/replica-freshness-monitor.js';
import type { RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const p1 = asPartitionId(1);

// These tests run complete Raft nodes in virtual time.
describe('the freshness of a replica', () => {
  let cluster: RaftCluster;
  let network: MemoryNetwork;
  let monitors: Map<NodeName, ReplicaFreshnessMonitor>;
  let nodeIn: Record<'leader' | 'follower', NodeName>;

  beforeEach(async () => {
    ({ cluster, hub: network } = await startVirtualCluster({ partitions: 1 }));
    await cluster.write(p1, 'first');
    monitors = new Map();
    for (const name of cluster.names) {
      const monitor = new ReplicaFreshnessMonitor(
        cluster.member(name).node,
        { isLocal: () => true },
        network.clock,
        { electionMs: 1_000 },
      );
      monitor.start();
      monitors.set(name, monitor);
    }
    await cluster.pass(3_000);
    nodeIn = { leader: await cluster.leader(p1), follower: cluster.follower(p1) };
  });
  afterEach(() => cluster.stopAll());

  const freshnessOn = (name: NodeName) => monitors.get(name)!.freshnessOf(p1);
  const staleNodes = () => cluster.names.filter((name) => freshnessOn(name).isStale);
  const states = () => cluster.names.map((name) => cluster.member(name).node.status(p1)?.state);

  /** Lets time pass, and returns the nodes that were stale at any moment. */
  async function run(ms: number, load: 'idle' | 'busy'): Promise<NodeName[]> {
    const seen = new Set<NodeName>();
    for (let passed = 0; passed < ms; passed += 100) {
      if (load === 'busy')
        for (const name of cluster.names) void cluster.proposeOnly(name, p1, 'x');
      await cluster.pass(100);
      for (const name of staleNodes()) seen.add(name);
    }
    return [...seen];
  }

  function dropFrames(isDropped: (from: NodeName, to: NodeName) => boolean): void {
    network.route = (from, to) => (isDropped(from, to) ? [] : [0]);
  }

  it('is known without a request while its partition is idle', async () => {
    const reads = cluster.names.map((name) => jest.spyOn(cluster.member(name).node, 'readIndex'));
    expect(await run(10_000, 'idle')).toEqual([]);
    for (const read of reads) expect(read).not.toHaveBeenCalled();
  });

  it('costs no request while nobody observes it, and is still lost on a cut-off node', async () => {
    const { leader, follower: victim } = nodeIn;
    const reads = cluster.names.map((name) => jest.spyOn(cluster.member(name).node, 'readIndex'));
    dropFrames((from, to) => from === victim || to === victim);
    for (let write = 0; write < 80; write += 1) {
      void cluster.proposeOnly(leader, p1, 'x');
      await cluster.pass(100);
    }
    for (const read of reads) expect(read).not.toHaveBeenCalled();
    expect(staleNodes()).toEqual([victim]);
  });

  it('lets a partition become idle again after a write at any moment', async () => {
    for (let offsetMs = 0; offsetMs < 500; offsetMs += 50) {
      await cluster.pass(50);
      await cluster.write(p1, 'x');
      expect(await run(3_000, 'idle')).toEqual([]);
      expect(states()).toEqual(['quiet', 'quiet', 'quiet']);
    }
  });

  describe.each([
    ['leader', 'idle'],
    ['leader', 'busy'],
    ['follower', 'idle'],
    ['follower', 'busy'],
  ] as const)('that is the %s of a partition that is %s', (role, load) => {
    it('is lost on a cut-off node only, dates from before the cut, and returns', async () => {
      const victim = nodeIn[role];
      await run(2_400, load);
      dropFrames((from, to) => from === victim || to === victim);
      expect(await run(2_000, load)).toEqual([]);
      expect(await run(3_000, load)).toEqual([victim]);
      expect(freshnessOn(victim).ageMs).toBeGreaterThanOrEqual(5_000);
      dropFrames(() => false);
      await run(3_000, load);
      expect(staleNodes()).toEqual([]);
    });

    it.each(['sends', 'receives'])('is lost if all that its node %s is dropped', async (way) => {
      const victim = nodeIn[role];
      await run(1_000, load);
      dropFrames((from, to) => (way === 'sends' ? from : to) === victim);
      await run(2_000, load);
      await run(5_000, 'busy');
      expect(staleNodes()).toEqual([victim]);
    });
  });

  it.each(['leader', 'follower'] as const)('is lost if the disk of a %s hangs', async (role) => {
    const { log } = cluster.member(nodeIn[role]);
    const append = log.append.bind(log);
    let resume = () => {};
    const resumed = new Promise<void>((resolve) => (resume = resolve));
    log.append = (...parameters) => resumed.then(() => append(...parameters));
    await run(6_000, 'busy');
    await cluster.pass(20_000); // The node's watches have left it.
    const stale = staleNodes();
    resume();
    expect(stale).toContain(nodeIn[role]);
    await run(3_000, 'busy');
    expect(staleNodes()).toEqual([]);
  });

  it('is lost if an idle partition moves to a leader that the node cannot reach', async () => {
    const { leader, follower: victim } = nodeIn;
    const next = cluster.names.find((name) => name !== leader && name !== victim)!;
    dropFrames((from, to) => from !== leader && to !== leader);
    await cluster.until(cluster.member(leader).node.transferLeadership(p1, next));
    expect(await run(6_000, 'busy')).toEqual([victim]);
  });

  it('does not flap while the node applies its entries seconds late', async () => {
    const { node } = cluster.member(nodeIn.follower);
    const readIndex = node.readIndex.bind(node);
    node.readIndex = (...parameters) =>
      readIndex(...parameters).then(
        (index) => new Promise((resolve) => network.clock.after(3_000, () => resolve(index))),
      );
    await run(10_000, 'busy');
    for (let step = 0; step < 60; step += 1) {
      expect(await run(100, 'busy')).toEqual([nodeIn.follower]);
    }
  });
});
