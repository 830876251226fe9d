import { beforeEach, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { MemoryBroker } from '@metad/client/testing';
import { TickClock, tickMs } from './tick-clock.js';

// A node answers its requests in order at a given rate, and also those whose callers have given up.

const REPLY = { outcome: 'applied', position: 'm1.aa.1.1', events: [], record: null, item: null };
const CALLS = {
  lookups: (client) => client.query('GetTenant', { tenantId: 'acme' }),
  commands: (client) => client.command('PlaceTenant', { tenantId: 'acme', cell: 'a' }),
};

let clock: TickClock;
let broker: MemoryBroker;
let repliesPerSecond: number;
let results: Record<string, number>;

beforeEach(() => {
  clock = new TickClock();
  broker = new MemoryBroker(false);
  repliesPerSecond = 0;
  results = {};
  const node = broker.connect();
  const waiting = [];
  for (const subject of ['metad.v1.query.*.*', 'metad.v1.cmd.*.*'])
    node.subscribe(subject, { callback: (_, { reply }) => waiting.push(reply) });
  const tick = () => {
    for (const to of waiting.splice(0, (repliesPerSecond * tickMs) / 1_000))
      node.publish(to, JSON.stringify(REPLY));
    clock.after(tickMs, tick);
  };
  tick();
});

function connect(options) {
  const random = { fraction: () => 0.5, below: () => 0 };
  const common = { namespace: 'prod', clock, random, routing: 'any' };
  return MetadClient.over(broker.connect(), { ...common, ...options });
}

function start(count, call) {
  const record = (result) => (results[result] = (results[result] ?? 0) + 1);
  for (let left = count; left > 0; left -= 1)
    call().then(
      () => record('answered'),
      ({ code }) => record(code),
    );
}

describe.each(Object.entries(CALLS))('a burst of %s', (_, call) => {
  it.each([
    [9_000, { timeoutMs: 16_000, attemptTimeoutMs: 16_000 }],
    [9_000, { timeoutMs: 16_000 }],
    [9_000, { timeoutMs: 10_000 }],
    [4_900, { timeoutMs: 6_000 }],
  ])('is answered after a stall of %d ms with %j', async (stallMs, options) => {
    const client = await connect(options);
    start(2_000, () => call(client));
    await clock.advance(stallMs);
    repliesPerSecond = 20_000;
    await clock.advance(options.timeoutMs - stallMs + 100);
    expect(results).toEqual({ answered: 2_000 });
  });

  it('is not sent in vain to a node that stays too slow for it', async () => {
    const client = await connect({ timeoutMs: 8_000, attemptTimeoutMs: 8_000 });
    repliesPerSecond = 400;
    start(5_000, () => call(client));
    await clock.advance(8_100);
    expect(Object.keys(results).sort()).toEqual(['OVERLOADED', 'answered']);
  });
});

it('leaves waiting calls enough time when an overloaded node becomes much slower', async () => {
  const client = await connect({ timeoutMs: 30_000, attemptTimeoutMs: 30_000 });
  const run = async (seconds, callsPerSecond) => {
    for (let step = 0; step < seconds * 10; step += 1) {
      start(callsPerSecond / 10, () => CALLS.lookups(client));
      await clock.advance(100);
    }
  };
  repliesPerSecond = 400;
  start(12_000, () => CALLS.lookups(client));
  await run(30, 500);
  repliesPerSecond = 50;
  await run(60, 200);
  results = {};
  await run(10, 200);
  expect(Object.keys(results).sort()).toEqual(['OVERLOADED', 'answered']);
  expect(results.answered).toBeGreaterThan(0.95 * 10 * 50);
});
