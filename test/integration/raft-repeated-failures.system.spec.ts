import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asNodeName } from '@metad/foundation';
import type { MemoryNetwork } from '@metad/raft/testing';
import type { RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const [n1, n2, n3] = ['n1', 'n2', 'n3'].map(asNodeName);
const returnMs = 4_000;
/** Virtual time within which the balancer gives a node its share. */
const balanceMs = 4_000;

describe('a node that fails repeatedly, in virtual time', () => {
  let cluster: RaftCluster;
  let hub: MemoryNetwork;

  beforeEach(async () => {
    const limits = { spreadMs: 500, slowReturnMs: returnMs };
    ({ cluster, hub } = await startVirtualCluster({ limits }));
    await cluster.pass(balanceMs);
  });
  afterEach(() => cluster.stopAll());

  const node = () => cluster.member(n3).node;
  const leads = () => node().stats().leaders;
  const outage = () => cluster.pass(4_000);

  async function restart(): Promise<void> {
    await cluster.kill(n3);
    await outage();
    await cluster.start(n3);
  }

  async function drain(isFaulty: boolean): Promise<void> {
    await cluster.until(node().drain(5_000, isFaulty));
    await outage();
    node().undrain();
  }

  const FAILURES = {
    crash: restart,
    'cut link': async () => {
      hub.route = (from, to) => (from === n3 || to === n3 ? [] : [0]);
      await outage();
      hub.route = () => [0];
    },
    'full disk': async () => {
      const { log } = cluster.member(n3);
      log.diskSpace = () => 'low';
      await outage();
      log.diskSpace = () => 'enough';
    },
    'wrong clock': () => drain(true),
  };

  async function expectReturnAfter(ms: number): Promise<void> {
    if (ms > 0) {
      await cluster.pass(ms - 500);
      expect(leads()).toBe(0);
    }
    await cluster.pass(balanceMs);
    expect(leads()).toBe(1);
  }

  it.each(Object.entries(FAILURES))('waits longer after each %s but the first', async (_, fail) => {
    for (const waitMs of [0, 2 * returnMs, 4 * returnMs]) {
      await fail();
      await expectReturnAfter(waitMs);
    }
  });

  it('waits after failures of different kinds, but not after a long good period', async () => {
    await FAILURES['full disk']();
    await expectReturnAfter(0);
    await FAILURES.crash();
    await expectReturnAfter(2 * returnMs);
    await cluster.pass(20 * returnMs);
    await FAILURES.crash();
    await expectReturnAfter(0);
  });

  it('does not wait after drains and planned restarts', async () => {
    for (let round = 0; round < 2; round += 1) {
      await drain(false);
      await expectReturnAfter(0);
      await cluster.until(node().drain(5_000));
      await cluster.pass(10);
      await restart();
      await expectReturnAfter(0);
    }
  });

  it('takes over only if no other node can, and does not blame its peers for its own outages', async () => {
    for (let round = 0; round < 3; round += 1) {
      await FAILURES['cut link']();
      await cluster.pass(1_000);
    }
    const [first, second] = [n1, n2].map((name) => cluster.member(name).node);
    await cluster.until(first.drain(5_000));
    expect(leads()).toBe(0);
    await cluster.until(second.drain(5_000));
    expect(leads()).toBe(3);
    for (const peer of [first, second]) peer.undrain();
    await cluster.pass(balanceMs);
    expect(leads()).toBe(1);
  });
});
