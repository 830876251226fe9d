import { describe, expect, it } from '@jest/globals';
import { asNodeName } from '@metad/foundation';
import { ClusterClock } from '../../src/common/cluster-clock.js';
import type { Logger } from '../../src/common/logger.js';
import { ClockSkewMonitor } from '../../src/consensus/comparison/clock-skew-monitor.js';
import { VirtualTime } from './raft/test-time.js';

const TWO_DAYS_MS = 2 * 86_400_000;
const nobody = (): void => undefined;
const logger = { error: nobody, info: nobody } as unknown as Logger;

/** Runs the clock monitors of a cluster's nodes in virtual time. */
function clusterOf(...names: string[]) {
  const time = new VirtualTime();
  const running = new Map<string, ClusterClock>();
  const network = { replyAfterMs: 0 };

  function start(name: string, aheadMs = 0) {
    const node = { aheadMs };
    const clock = new ClusterClock({
      ...time.clock,
      now: () => time.clock.now() + node.aheadMs,
      monotonic: () => time.clock.monotonic() + name.charCodeAt(1) * 1_000_000,
    });
    const peers = {
      askOrNull: (peer: string) => {
        const reading = (running.get(peer)?.reading() ?? null) as never;
        return new Promise<never>((resolve) =>
          time.clock.after(network.replyAfterMs, () => resolve(reading)),
        );
      },
    };
    const directory = { known: true, members: () => names.map(asNodeName) };
    const monitor = new ClockSkewMonitor(name, directory, peers, clock, logger);
    monitor.start();
    running.set(name, clock);
    const stop = () => {
      monitor.stop();
      running.delete(name);
    };
    return Object.assign(node, { monitor, stop, errorMs: () => clock.now() - time.clock.now() });
  }

  return { time, network, start };
}

describe('the clock of a node', () => {
  it.each([TWO_DAYS_MS, -TWO_DAYS_MS])('is corrected if it starts %i ms off', async (aheadMs) => {
    const { time, start } = clusterOf('n1', 'n2', 'n3');
    const n1 = start('n1', aheadMs);
    await time.pass(1_000);
    const others = [start('n2'), start('n3')];
    await time.pass(500);
    expect([n1.errorMs(), n1.monitor.offsetMs, n1.monitor.isOff]).toEqual([0, aheadMs, true]);
    for (const node of others) expect([node.errorMs(), node.monitor.isOff]).toEqual([0, false]);
  });

  it('is corrected from the moment it jumps, and is used again once it is right', async () => {
    const { time, start } = clusterOf('n1', 'n2', 'n3');
    const n1 = start('n1');
    start('n2');
    start('n3');
    await time.pass(1_000);
    n1.aheadMs = TWO_DAYS_MS;
    expect(n1.errorMs()).toBe(0);
    await time.pass(500);
    expect([n1.errorMs(), n1.monitor.isOff]).toEqual([0, true]);
    n1.aheadMs = 30;
    await time.pass(500);
    expect([n1.errorMs(), n1.monitor.isOff]).toEqual([30, false]);
  });

  it('stays corrected when one of the other two nodes is down, also after a restart', async () => {
    const { time, start } = clusterOf('n1', 'n2', 'n3');
    const [n1, n2, n3] = [start('n1', TWO_DAYS_MS), start('n2'), start('n3')];
    await time.pass(1_000);
    n3.stop();
    await time.pass(20_000);
    expect([n1.errorMs(), n1.monitor.isOff, n2.monitor.isOff]).toEqual([0, true, false]);
    n1.stop();
    const restarted = start('n1', TWO_DAYS_MS);
    await time.pass(500);
    expect([restarted.errorMs(), restarted.monitor.isOff]).toEqual([0, true]);
  });

  it.each([[['n1']], [['n1', 'n2']], [['n1', 'n2', 'n3']]])(
    'follows when the clocks of %j are all set',
    async (names) => {
      const { time, start } = clusterOf(...names);
      const nodes = names.map((name) => start(name));
      await time.pass(1_000);
      for (const node of nodes) node.aheadMs = TWO_DAYS_MS;
      await time.pass(500);
      for (const node of nodes) {
        expect([node.errorMs(), node.monitor.isOff]).toEqual([TWO_DAYS_MS, false]);
      }
    },
  );

  it('is not corrected by replies that were handled after a long pause', async () => {
    const { time, network, start } = clusterOf('n1', 'n2', 'n3');
    const [n1] = [start('n1'), start('n2'), start('n3')];
    network.replyAfterMs = 30_000;
    await time.pass(31_000);
    expect([n1.errorMs(), n1.monitor.isOff]).toEqual([0, false]);
  });
});
