import { expect, it, jest } from '@jest/globals';
import { DatabaseDistances } from './database-distances.js';

const seenAt = new Date(10_000);
const heartbeats = (roundTrips: Record<string, number | null>, measuredAt = seenAt) =>
  Object.entries(roundTrips).map(([node, ms]) => ({ node, seenAt, roundTripMs: ms, measuredAt }));

function setUp(roundTrips: Record<string, number | null> = {}) {
  let now = 0;
  const distances = new DatabaseDistances(() => now);
  distances.update(heartbeats(roundTrips));
  const take = (ms: number) =>
    distances.timed({ run: async () => void (now += ms) } as never).run({ text: '' });
  return { distances, take };
}

it.each([
  ['the first near node', { n3: 0, n2: 2, n1: 150 }, 'n2'],
  ['a near node, and not to a less distant one', { n1: 150, n2: 30, n3: 1 }, 'n3'],
  ['no node if all are near', { n1: 19, n2: 0 }, null],
  ['no node if all are about as distant', { n1: 150, n2: 40 }, null],
  ['no node that publishes no round trip', { n1: 150, n2: null }, null],
  ['no node if it publishes no round trip', { n1: null, n2: 1 }, null],
  ['no node that is not a candidate', { n1: 150, n9: 1 }, null],
])('n1 leaves its work to %s', (_name, roundTrips, expected) => {
  const { distances } = setUp(roundTrips);
  const found = distances.findNearerNode(distances.roundTripOf('n1'), (node) => node !== 'n9');
  expect(found).toBe(expected);
});

it('ignores the round trip that a node has left behind in a downgrade', () => {
  const { distances } = setUp();
  distances.update(heartbeats({ n2: 1 }, new Date(9_000)));
  expect(distances.findNearerNode(150, () => true)).toBeNull();
});

it('publishes the time of the fastest recent statement', async () => {
  const { distances, take } = setUp();
  for (const ms of [900, 2, 300]) await take(ms);
  expect(distances.roundTripToPublish(() => true)).toBe(2);
  for (let count = 0; count < 120; count += 1) await take(150);
  expect(distances.roundTripToPublish(() => true)).toBe(150);
});

it('asks whether the node can take over only if another node is distant', async () => {
  const { distances, take } = setUp({ n2: 3 });
  const canTakeOver = jest.fn(() => false);
  await take(1);
  expect(distances.roundTripToPublish(canTakeOver)).toBe(1);
  expect(canTakeOver).not.toHaveBeenCalled();
  distances.update(heartbeats({ n2: 150 }));
  expect(distances.roundTripToPublish(canTakeOver)).toBeNull();
});
