import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asPartitionId, seededRandom, type NodeName } from '@metad/foundation';
import type { MemoryNetwork } from '@metad/raft/testing';
import type { RaftEngine } from '../../libs/raft/src/node/raft-engine.js';
import type { Partition } from '../../libs/raft/src/node/partition/partition.js';
import type { ClusterOptions, RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const p1 = asPartitionId(1);

// These tests run complete Raft nodes in virtual time, so they are deterministic and fast.
describe('three nodes that are idle, busy or failing', () => {
  let cluster: RaftCluster;
  let hub: MemoryNetwork;

  async function start(options: Partial<ClusterOptions> = {}): Promise<void> {
    ({ cluster, hub } = await startVirtualCluster(options));
  }

  const terms = () => cluster.partitions.map((id) => cluster.member(first()).node.status(id)?.term);
  const first = (): NodeName => cluster.running[0] as NodeName;
  const states = (id = p1) =>
    cluster.running.map((name) => cluster.member(name).node.status(id)?.state);

  beforeEach(() => start());
  afterEach(() => cluster.stopAll());

  it('transfer leadership on request', async () => {
    const leader = await cluster.leader(p1);
    const to = cluster.follower(p1);
    await cluster.until(cluster.member(leader).node.transferLeadership(p1, to));
    expect(await cluster.leader(p1)).toBe(to);
    expect(await cluster.write(p1, 'x')).toBe(to);
  });

  it('hold no election while one node is busy for 700 ms', async () => {
    for (const id of cluster.partitions) await cluster.write(id, 'x');
    const before = terms();
    for (const busy of cluster.names) {
      const until = hub.clock.monotonic() + 700;
      hub.route = (from, to) =>
        from === busy || to === busy ? [Math.max(0, until - hub.clock.monotonic())] : [0];
      for (const id of cluster.partitions) void cluster.proposeOnly(first(), id, 'y');
      await cluster.pass(3_000);
      expect(terms()).toEqual(before);
    }
  });

  it('elect new leaders for all partitions well before the election timeout when a process dies', async () => {
    await cluster.stopAll();
    await start({ partitions: 9 });
    const dice = seededRandom(7);
    hub.route = () => [dice.below(20)];
    for (const victim of cluster.names) {
      for (const id of cluster.partitions) await cluster.write(id, 'x');
      await cluster.pass(dice.below(200));
      // The duration below is virtual time, so it does not depend on the machine.
      await cluster.kill(victim);
      const killedAt = hub.clock.monotonic();
      for (const id of cluster.partitions) await cluster.write(id, 'y');
      expect(hub.clock.monotonic() - killedAt).toBeLessThan(600);
      await cluster.start(victim);
    }
  });

  it('detect a dead process even when the window of in-flight requests to it is full', async () => {
    await cluster.stopAll();
    await start({ limits: { framesInFlightMax: 1 } });
    for (const id of cluster.partitions) await cluster.write(id, 'x');
    const victim = await cluster.leader(p1);
    hub.route = (_from, to) => (to === victim ? [] : [0]);
    for (const id of cluster.partitions) {
      for (const name of cluster.names) void cluster.proposeOnly(name, id, 'lost');
    }
    await cluster.pass(300);
    await cluster.kill(victim);
    hub.route = () => [0];
    const killedAt = hub.clock.monotonic();
    await cluster.write(p1, 'y');
    expect(hub.clock.monotonic() - killedAt).toBeLessThan(600);
  });

  it('quiesce idle partitions, which then send few frames', async () => {
    await cluster.write(p1, 'x');
    await cluster.eventually(() => (states().every((state) => state === 'quiet') ? true : null));
    const before = cluster.member(first()).transport.stats().framesSent;
    await cluster.pass(10_000);
    expect(states()).toEqual(['quiet', 'quiet', 'quiet']);
    const sent = cluster.member(first()).transport.stats().framesSent - before;
    expect(sent).toBeLessThan(10 * 50);
  });

  it('quiesce 40 partitions again after frames were lost', async () => {
    await cluster.stopAll();
    await start({ partitions: 40 });
    for (const id of cluster.partitions) await cluster.write(id, 'x');
    const rest = () =>
      cluster.eventually(() => {
        const all = cluster.partitions.flatMap((id) => states(id));
        return all.every((state) => state === 'quiet') ? true : null;
      });
    await rest();
    hub.route = () => [];
    for (const id of cluster.partitions) void cluster.proposeOnly(first(), id, 'y');
    await cluster.pass(300);
    hub.route = () => [0];
    await rest();
  });

  it('elect a new leader for a quiescent partition whose leader replica has stopped', async () => {
    await cluster.write(p1, 'a');
    const leader = await cluster.leader(p1);
    await cluster.eventually(() => (states().every((state) => state === 'quiet') ? true : null));
    const { engine } = cluster.member(leader).node as unknown as { engine: RaftEngine };
    hub.route = () => []; // Drop the first message that announces the failure.
    engine.fail(engine.partitions.get(p1) as Partition, new Error('a record cannot be read'));
    await cluster.pass(1_500);
    hub.route = () => [0];
    const others = cluster.running.filter((name) => name !== leader);
    await cluster.eventually(async () => {
      for (const name of others) {
        if ((await cluster.propose(name, p1, 'b')).kind === 'applied') return true;
      }
      return null;
    });
  });

  it('wake a quiescent partition for a proposal, a read, or the death of its leader', async () => {
    const rest = () =>
      cluster.eventually(() => (states().every((state) => state === 'quiet') ? true : null));
    await cluster.write(p1, 'a');
    await rest();
    await cluster.write(p1, 'b');
    await rest();
    const leader = await cluster.leader(p1);
    const { node } = cluster.member(cluster.follower(p1));
    expect(await cluster.until(node.readIndex(p1, 1_000))).toBeGreaterThan(0);
    await rest();
    await cluster.kill(leader);
    await cluster.write(p1, 'c');
    await cluster.agreed(p1, ['a', 'b', 'c']);
  });

  it('replace an isolated leader of a quiescent partition, which steps down', async () => {
    await cluster.write(p1, 'a');
    const leader = await cluster.leader(p1);
    await cluster.eventually(() => (states().every((state) => state === 'quiet') ? true : null));
    hub.route = (from, to) => (from === leader || to === leader ? [] : [0]);
    await cluster.eventually(() =>
      cluster.member(leader).node.status(p1)?.role === 'leader' ? null : true,
    );
    const others = cluster.running.filter((name) => name !== leader);
    await cluster.eventually(() =>
      others.some((name) => cluster.member(name).node.status(p1)?.role === 'leader') ? true : null,
    );
    hub.route = () => [0];
    await cluster.write(p1, 'b');
    await cluster.agreed(p1, ['a', 'b']);
  });

  it('spread leadership evenly', async () => {
    await cluster.stopAll();
    await start({ partitions: 9, limits: { spreadMs: 500 } });
    const counts = () =>
      cluster.running.map((name) => cluster.member(name).node.stats().leaders).join();
    await cluster.eventually(() => (counts() === '3,3,3' ? true : null));
    await cluster.pass(5_000);
    expect(counts()).toBe('3,3,3');
  });

  it('drain a node: move its leaderships, complete its pending proposals and reject new ones', async () => {
    const leader = await cluster.leader(p1);
    const { node } = cluster.member(leader);
    const last = cluster.proposeOnly(leader, p1, 'last');
    await cluster.until(node.drain(5_000));
    expect(await last).toMatchObject({ kind: 'applied' });
    expect(node.stats().leaders).toBe(0);
    expect(await cluster.propose(leader, p1, 'late')).toEqual({
      kind: 'dropped',
      reason: 'stopping',
    });
    expect(await cluster.write(p1, 'x')).not.toBe(leader);
  });

  it('leave a drained node with no leadership, whenever the drain starts', async () => {
    hub.route = () => [1];
    for (let moment = 0; moment < 50; moment += 1) {
      const { node } = cluster.member(await cluster.leader(p1));
      await cluster.pass(moment);
      const led = node.drain(5_000).then(() => node.stats().leaders);
      expect(await cluster.until(led)).toBe(0);
      node.undrain();
    }
  });

  it('complete a drain when the other nodes are briefly unreachable', async () => {
    const leader = await cluster.leader(p1);
    const { node } = cluster.member(leader);
    hub.route = (from, to) => (from === leader || to === leader ? [] : [0]);
    await cluster.pass(800);
    expect(node.status(p1)?.role).toBe('leader');
    const drained = node.drain(5_000);
    await cluster.pass(800);
    hub.route = () => [0];
    await cluster.until(drained);
    expect(node.stats().leaders).toBe(0);
    expect(await cluster.write(p1, 'x')).not.toBe(leader);
  });

  it('move leadership away from a drained node again, until it is undrained', async () => {
    const drained = await cluster.leader(p1);
    const { node } = cluster.member(drained);
    const successor = cluster.follower(p1);
    await cluster.until(node.transferLeadership(p1, successor));
    await cluster.write(p1, 'w');
    // The transfer begins before the successor has heard of the drain.
    const returning = cluster.member(successor).node.transferLeadership(p1, drained);
    await node.drain(5_000);
    await cluster.until(returning);
    await cluster.eventually(() => (node.leaderOf(p1) === drained ? null : true));
    expect(await cluster.write(p1, 'x')).not.toBe(drained);

    node.undrain();
    const leader = await cluster.leader(p1);
    await cluster.until(cluster.member(leader).node.transferLeadership(p1, drained));
    await cluster.pass(2_000);
    expect(await cluster.write(p1, 'y')).toBe(drained);
  });

  it('keep the leadership on a drained node that is the only member', async () => {
    await cluster.stopAll();
    await start({ names: ['n1'] });
    const leader = await cluster.leader(p1);
    const { node } = cluster.member(leader);
    await cluster.until(node.drain(5_000));
    expect(node.stats().leaders).toBe(cluster.partitions.length);
    node.undrain();
    expect(await cluster.write(p1, 'x')).toBe(leader);
  });
});
