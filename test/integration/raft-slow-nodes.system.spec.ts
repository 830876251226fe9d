import { afterEach, describe, expect, it } from '@jest/globals';
import { asNodeName, asPartitionId, type Clock, type NodeName } from '@metad/foundation';
import { FRAME_KIND } from '../../libs/raft/src/node/frame/round-frame.js';
import { MemoryNetwork } from '@metad/raft/testing';
import { BusyLoop } from './raft/busy-loop.js';
import { RaftCluster, type ClusterOptions } from './raft/raft-cluster.js';
import { SlowLog } from './raft/slow-log.js';
import { VirtualTime } from './raft/test-time.js';

const p1 = asPartitionId(1);
/** Virtual time within which a slow node must have given up its leaderships. */
const stepDownMs = 3_000;
const returnMs = 10_000;

describe('a slow node', () => {
  let cluster: RaftCluster;
  let hub: MemoryNetwork;
  let clock: Clock;
  let slow: NodeName;
  let others: NodeName[];
  const logs = new Map<NodeName, SlowLog>();
  const loops = new Map<NodeName, BusyLoop>();

  /** Starts a cluster, and makes `slow` the leader of all its partitions. */
  async function start(options: Partial<ClusterOptions> = {}): Promise<void> {
    const time = new VirtualTime();
    clock = time.clock;
    hub = new MemoryNetwork(clock);
    cluster = new RaftCluster({
      time,
      partitions: 2,
      transport: (self) => Promise.resolve(hub.transport(self)),
      loopOf: (self) => loops.set(self, new BusyLoop(time)).get(self) as BusyLoop,
      log: (self, content) => logs.set(self, new SlowLog(content, clock)).get(self) as SlowLog,
      ...options,
      limits: { slowReturnMs: returnMs, ...options.limits },
    });
    await cluster.startAll();
    [slow, ...others] = cluster.names as [NodeName, ...NodeName[]];
    for (const id of cluster.partitions) await transfer(slow, id);
  }

  afterEach(async () => {
    for (const log of logs.values()) log.setDelay(0);
    await cluster.until(cluster.stopAll());
    logs.clear();
  });

  const nodeOf = (name: NodeName) => cluster.member(name).node;
  const leads = (name: NodeName) => nodeOf(name).stats().leaders;
  const causes = () => cluster.running.map((name) => nodeOf(name).stats().slowness?.cause ?? null);
  const terms = () => cluster.partitions.map((id) => nodeOf(slow).status(id)?.term);
  const setDisk = (name: NodeName, ms: number) => logs.get(name)?.setDelay(ms);

  async function transfer(to: NodeName, id = p1): Promise<void> {
    await cluster.until(nodeOf(await cluster.leader(id)).transferLeadership(id, to));
  }

  /** Lets time pass while every leader gets `writes` proposals in each step of `stepMs`. */
  async function load(ms: number, { stepMs = 100, writes = 1, onStep = () => {} } = {}) {
    for (let passed = 0; passed < ms; passed += stepMs) {
      onStep();
      for (const name of cluster.running) {
        for (const id of cluster.partitions.filter((one) => nodeOf(name).leaderOf(one) === name)) {
          for (let at = 0; at < writes; at += 1) void cluster.proposeOnly(name, id, 'x');
        }
      }
      await cluster.pass(stepMs);
    }
  }

  /** Blocks the event loops of the nodes for all but the last millisecond of each step. */
  const starving = (stepMs: number, ...names: NodeName[]) => ({
    stepMs,
    onStep: () => {
      for (const name of names) loops.get(name)?.blockUntil(clock.monotonic() + stepMs - 1);
    },
  });

  async function slowDown(diskMs = 300): Promise<void> {
    setDisk(slow, diskMs);
    await load(stepDownMs);
    expect(leads(slow)).toBe(0);
  }

  it.each([300, Infinity])('hands over if a write takes %d ms, and catches up', async (ms) => {
    await start();
    await slowDown(ms);
    expect(causes()).toEqual(['disk', null, null]);
    expect(cluster.names.map((name) => nodeOf(name).isAvoided())).toEqual([true, false, false]);
    for (const observer of cluster.names)
      expect(cluster.names.map((name) => nodeOf(observer).mayLead(name))).toEqual([
        false,
        true,
        true,
      ]);
    const before = terms();
    await load(5_000);
    expect(terms()).toEqual(before);
    const leader = await cluster.leader(p1);
    expect(await cluster.propose(leader, p1, 'last')).toMatchObject({ kind: 'applied' });
    setDisk(slow, 0);
    await cluster.agreed(p1, cluster.appliedOn(leader, p1));
  });

  it('hands over its idle partitions too, after a single write', async () => {
    await start();
    await cluster.pass(2_000);
    setDisk(slow, 300);
    void cluster.proposeOnly(slow, p1, 'x');
    await cluster.pass(stepDownMs);
    expect(leads(slow)).toBe(0);
  });

  it('hands over if its disk hangs and the other disks are mediocre', async () => {
    await start();
    for (const name of others) setDisk(name, 150);
    await slowDown(Infinity);
  });

  it('hands over if its event loop is starved', async () => {
    await start();
    await load(stepDownMs, starving(300, slow));
    expect([leads(slow), causes()]).toEqual([0, ['eventLoop', null, null]]);
  });

  it('hands over as early if its event loop runs too rarely to take every sample', async () => {
    await start();
    await load(stepDownMs, starving(800, slow));
    expect([leads(slow), causes()]).toEqual([0, ['eventLoop', null, null]]);
  });

  it('hands over if its network is slow', async () => {
    await start();
    hub.route = (from, to) => [from === slow || to === slow ? 150 : 0];
    await load(stepDownMs + 1_000);
    expect([leads(slow), causes()]).toEqual([0, ['network', null, null]]);
  });

  it('gets no leadership from the balancer or a drain', async () => {
    await start({ partitions: 3, limits: { spreadMs: 2_000 } });
    await slowDown();
    const [drained, healthy] = others as [NodeName, NodeName];
    await load(7_000, { onStep: () => expect(leads(slow)).toBe(0) });
    await cluster.until(nodeOf(drained).drain(5_000));
    expect(leads(healthy)).toBe(3);
  });

  it('is avoided if it is a follower', async () => {
    await start();
    const follower = asNodeName('n2');
    setDisk(follower, 300);
    await load(stepDownMs);
    expect([causes(), nodeOf(follower).isAvoided()]).toEqual([[null, 'disk', null], true]);
  });

  describe('keeps its leaderships', () => {
    async function expectNoMove(faults: () => Promise<void>): Promise<void> {
      const before = terms();
      await faults();
      expect(terms()).toEqual(before);
      expect(causes().filter((cause) => cause !== null)).toEqual([]);
    }

    it.each([300, Infinity])('if a write takes %d ms on all nodes', async (ms) => {
      await start();
      for (const name of cluster.names) setDisk(name, ms);
      await expectNoMove(() => load(6_000));
      for (const name of cluster.names) setDisk(name, 0);
      await expectNoMove(() => load(3_000));
    });

    it('if all event loops are starved', async () => {
      await start();
      await expectNoMove(() => load(6_000, starving(300, ...cluster.names)));
    });

    it('if all links are slow', async () => {
      await start();
      hub.route = () => [150];
      await expectNoMove(() => load(6_000));
    });

    it('if its event loop is late because of many writes', async () => {
      await start();
      await expectNoMove(() => load(4_000, { ...starving(300, slow), writes: 200 }));
    });

    it('after two long stalls of its event loop', async () => {
      await start();
      await expectNoMove(() => load(1_600, starving(800, slow)));
      await expectNoMove(() => load(3_000));
    });

    it('after one stall of its disk', async () => {
      await start();
      setDisk(slow, Infinity);
      await expectNoMove(() => load(1_000));
      setDisk(slow, 0);
      await expectNoMove(() => load(3_000));
    });

    it('if the other nodes are no majority without it', async () => {
      await start();
      await cluster.kill(asNodeName('n3'));
      setDisk(slow, 300);
      await expectNoMove(() => load(6_000));
    });

    it('if its peers run a release that does not report delays', async () => {
      await start({
        transport: (self) => {
          const transport = hub.transport(self);
          const listen = transport.listen.bind(transport);
          transport.listen = (handler) =>
            listen((from, frame, respond) => {
              if (frame[0] !== FRAME_KIND.delay) handler(from, frame, respond);
            });
          return Promise.resolve(transport);
        },
      });
      setDisk(slow, 300);
      await expectNoMove(() => load(6_000));
    });
  });

  it('is judged only when it has started', async () => {
    let isStarting = true;
    await start({ isStarting: () => isStarting });
    setDisk(slow, 300);
    await load(6_000);
    expect(leads(slow)).toBe(2);
    isStarting = false;
    await load(6_000);
    expect(leads(slow)).toBe(0);
  });

  it('is only reported if the automatic moves are off', async () => {
    await start({ avoidsSlowNode: false });
    setDisk(slow, 300);
    await load(6_000);
    expect([leads(slow), nodeOf(slow).isAvoided()]).toEqual([2, false]);
    expect(causes()).toEqual(['disk', null, null]);
  });

  it('keeps the leadership that an operator gives it, unless its disk hangs', async () => {
    await start();
    await slowDown();
    await load(1_000);
    await transfer(slow);
    await load(5_000);
    expect(leads(slow)).toBe(1);
    await slowDown(Infinity);
  });

  it('takes over from a draining node that has no other successor', async () => {
    await start();
    await slowDown();
    await cluster.until(Promise.all(others.map((name) => nodeOf(name).drain(5_000))));
    await cluster.pass(2_000);
    expect([leads(slow), nodeOf(slow).isAvoided()]).toEqual([2, false]);
  });

  it('is no longer avoided when the majority needs it', async () => {
    await start();
    await slowDown();
    await cluster.kill(asNodeName('n3'));
    await cluster.pass(1_000);
    expect(nodeOf(slow).isAvoided()).toBe(false);
  });

  it('returns after a quiet period, which doubles after a relapse', async () => {
    await start({ limits: { spreadMs: 2_000 } });
    for (const periodMs of [returnMs, 2 * returnMs]) {
      await slowDown();
      setDisk(slow, 0);
      await cluster.pass(periodMs - 1_000);
      expect([leads(slow), causes()]).toEqual([0, ['disk', null, null]]);
      await cluster.pass(4_000);
      expect(causes()).toEqual([null, null, null]);
    }
  });

  it('does not return on an idle cluster while its disk is slow', async () => {
    await start();
    await slowDown();
    await cluster.pass(2 * returnMs);
    expect(causes()).toEqual(['disk', null, null]);
  });

  it('limits what it buffers while its disk hangs', async () => {
    await start({ limits: { unwrittenBytesMax: 2_000 } });
    for (const id of cluster.partitions) await transfer(asNodeName('n2'), id);
    await cluster.pass(100);
    await slowDown(Infinity);
    const buffered = nodeOf(slow).status(p1)?.lastIndex;
    await load(3_000, { writes: 5 });
    expect(nodeOf(slow).status(p1)?.lastIndex).toBe(buffered);
    setDisk(slow, 0);
    await cluster.agreed(p1, cluster.appliedOn(await cluster.leader(p1), p1));
  });

  it('answers the frames of its peers while its disk hangs', async () => {
    await start();
    await slowDown(Infinity);
    await load(2_000);
    const leader = nodeOf(await cluster.leader(p1));
    expect(leader.stats().framesInFlight).toBeLessThan(8);
  });
});
