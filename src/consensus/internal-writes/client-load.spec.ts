import { beforeEach, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { delay } from '@metad/foundation';
import { ClientLoad } from './client-load.js';

let clock, requests, replyOf, asked, load;

beforeEach(() => {
  [clock, requests, asked] = [new ManualClock(), { n1: 0, n2: 0, n3: 0 }, []];
  replyOf = async (node) => ({ recentRequestMs: requests[node] });
  load = new ClientLoad(
    { recentRequestMs: () => requests.n1 },
    { members: () => ['n1', 'n2', 'n3'] },
    { askOrNull: (node) => (asked.push(node), replyOf(node)) },
    { self: 'n1' },
    clock,
  );
});

/** Measures the load as a running job does, and returns the last result. */
async function measureFor(ms) {
  for (let left = ms; left > 0; left -= 50) {
    load.measure();
    await clock.advance(50);
  }
  return load.measure();
}

it('assumes a busy cluster until the peers have replied, also when the next job begins', async () => {
  expect([load.measure(), await measureFor(50)]).toEqual([1, 0]);
  await clock.advance(5_000);
  expect([load.measure(), await measureFor(50)]).toEqual([1, 0]);
});

it('notices load on this node at once, and load on a peer with its next reply', async () => {
  await measureFor(1_000);
  requests.n1 = 1_000;
  expect(load.measure()).toBe(1);
  [requests.n1, requests.n3] = [0, 1_000];
  expect(await measureFor(300)).toBe(1);
  requests.n3 = 0;
  expect(await measureFor(300)).toBe(0);
});

it('rises with the sum of the requests of all members', async () => {
  requests = { n1: 50, n2: 100, n3: 100 };
  expect(await measureFor(300)).toBe(0.5);
});

it.each([
  ['replies with an error', async () => null],
  ['cannot be asked', () => Promise.reject(new Error('the connection is closed'))],
  ['replies late', () => delay(clock, 1_000).then(() => ({ recentRequestMs: 0 }))],
])('counts a peer as busy if it %s', async (_what, reply) => {
  expect(await measureFor(300)).toBe(0);
  replyOf = reply;
  expect(await measureFor(3_000)).toBe(1);
});

it('asks each peer four times per second, and only while a job runs', async () => {
  await measureFor(950);
  await clock.advance(5_000);
  expect(asked).toEqual(Array.from({ length: 4 }, () => ['n2', 'n3']).flat());
});
