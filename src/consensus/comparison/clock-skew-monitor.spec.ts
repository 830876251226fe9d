import { describe, expect, it } from '@jest/globals';
import { asNodeName } from '@metad/foundation';
import { ClusterClock } from '../../common/cluster-clock.js';
import type { Logger } from '../../common/logger.js';
import { clockOffsetFromMedian } from './clock-offset.js';
import { ClockSkewMonitor } from './clock-skew-monitor.js';

const YEAR_MS = 365 * 86_400_000;

describe('the offset of a clock', () => {
  it.each([
    [[], null],
    [[70_000], null],
    [[10, -10], 0],
    [[-YEAR_MS, -YEAR_MS - 4], YEAR_MS],
    [[YEAR_MS, 20], -20],
    [[0, YEAR_MS, YEAR_MS], 0],
    [[90_000, 90_001, 90_002], -90_000],
    [[-90_000, -90_001, 3, 2], 0],
  ])('with the other clocks ahead by %j is %j', (others, offset) => {
    expect(clockOffsetFromMedian(others)).toBe(offset);
  });
});

/** Creates one node of three, whose clock is ahead of the others by `ahead`. */
function nodeOfThree() {
  const said: string[] = [];
  const node = { ahead: 0, silent: false };
  const clock = new ClusterClock({
    now: () => 1e12 + node.ahead,
    monotonic: () => 7,
    after: () => () => undefined,
  });
  const log = (_about: object, text: string): void => void said.push(text);
  const directory = { known: true, members: () => ['n1', 'n2', 'n3'].map(asNodeName) };
  const peers = { askOrNull: async () => (node.silent ? null : { now: 1e12 }) as never };
  const logger = { error: log, info: log } as unknown as Logger;
  return { node, said, watch: new ClockSkewMonitor('n1', directory, peers, clock, logger) };
}

describe('a node whose clock is skewed', () => {
  it('logs it once, and logs when the clock is correct again', async () => {
    const { node, said, watch } = nodeOfThree();
    await watch.round();
    expect([watch.isOff, said]).toEqual([false, []]);
    node.ahead = YEAR_MS;
    await watch.round();
    await watch.round();
    expect([watch.isOff, watch.offsetMs]).toEqual([true, YEAR_MS]);
    expect(said).toHaveLength(1);
    node.ahead = 4_000;
    await watch.round();
    expect(watch.isOff).toBe(false);
    expect(said.slice(1)).toEqual([expect.stringContaining('agrees with the cluster again')]);
  });

  it('cannot detect the skew with fewer than three clocks', async () => {
    const { node, watch } = nodeOfThree();
    Object.assign(node, { ahead: YEAR_MS, silent: true });
    await watch.round();
    expect([watch.isOff, watch.offsetMs]).toEqual([false, null]);
  });
});
