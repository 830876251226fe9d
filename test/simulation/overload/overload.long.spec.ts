import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { delay } from '@metad/foundation';
import { SlowNode } from './slow-node.js';
import { TickClock } from './tick-clock.js';

// Runs the Node client and plain NATS callers against all stages of a node, in virtual time.

const job = {
  kind: 'job',
  about: 'A job',
  key: ['name'],
  fields: { size: { type: 'integer' }, token: { type: 'text', optional: true, secret: true } },
  checks: { positive: { rule: 'self.size > 0' } },
  owner: true,
};
const place = (at) => ['PlaceTenant', { tenantId: `t-${at}`, cell: 'eu-1' }];
const putJob = (at) => ['PutJob', { name: `j-${at}`, size: 1 }];
const times = (count, one) => Array.from({ length: count }, (_, at) => one(at));

let clock: TickClock;
let node: SlowNode;

beforeEach(() => {
  clock = new TickClock();
  // The transport reports the age of its requests to the client's probes by this function.
  performance.now = clock.monotonic;
  node = new SlowNode(clock, [job]);
});
afterEach(() => void delete performance.now);

async function connect(namespace, options = {}) {
  const random = { fraction: () => 0.5, below: () => 0 };
  const client = await MetadClient.over(node.broker.connect(), {
    namespace,
    clock,
    random,
    ...options,
  });
  await clock.finish(client.command(...place('first')));
  return client;
}

/** Returns callers without a library, which wait 4 s for a reply, and the counts of their results. */
function plainCallers(namespace, commandOf = place) {
  const [connection, inbox] = [node.broker.connect(), `_INBOX.${randomUUID()}`];
  const [waiting, results] = [[], {}];
  const callback = (_, { subject, data }) => waiting[subject.split('.')[2]](JSON.parse(data));
  connection.subscribe(`${inbox}.*`, { callback });
  const call = async () => {
    const at = waiting.length;
    const [command, data] = commandOf(at);
    const body = JSON.stringify({ commandId: randomUUID(), data, brief: true });
    const { outcome, error } = await new Promise((resolve) => {
      waiting.push(resolve);
      clock.after(4_000, () => resolve({ outcome: 'timeout' }));
      connection.publish(`metad.v1.cmd.${namespace}.${command}`, body, { reply: `${inbox}.${at}` });
    });
    const result = outcome ?? error.code;
    results[result] = (results[result] ?? 0) + 1;
    return error;
  };
  /** Starts workers that call again after each reply. A refused one pauses for `pauseMs`, or as it is told. */
  const work = (workers, pauseMs?) =>
    times(workers, async () => {
      for (;;) {
        const error = await call();
        if (error) await delay(clock, pauseMs ?? error.details.retryAfterMs);
      }
    });
  return { call, work, results };
}

describe('a burst of one Node client', () => {
  it.each([
    ['the leader', {}, {}],
    ['any node', { routing: 'any' }, {}],
    ['a rate limit', {}, { commandsPerSecond: 800 }],
  ])('takes effect in order through %s, beside another namespace', async (_, options, quota) => {
    node.entriesPerSecond = 1_000;
    node.quotas.prod = quota;
    const client = await connect('prod', options);
    plainCallers('other').work(2);
    const calls = times(2_000, (at) => [
      client.command(...place(at)),
      ...(at % 10 === 9 ? [client.command('EvictTenant', { tenantId: `t-${at}` })] : []),
    ]);
    const replies = await clock.finish(Promise.all(calls.flat()));
    const indexes = replies.map(({ position }) => Number(position.split('.').at(-1)));
    expect(indexes.filter((index, at) => at > 0 && !(index > indexes[at - 1]))).toEqual([]);
    expect(node.partitions.machine(1).records.shareOf('prod').records).toBe(1 + 1_800);
  });

  it('succeeds beyond its quota while another namespace is being refused', async () => {
    node.quotas.prod = node.quotas.flood = { commands: 64 };
    const delays = [];
    const client = await connect('prod', { onRetry: ({ waitMs }) => delays.push(waitMs) });
    const flood = plainCallers('flood');
    flood.work(5_000);
    await clock.advance(7_000);
    const refusals = await clock.finish(Promise.all(times(100, flood.call)));
    expect(refusals.at(-1).details.retryAfterMs).toBeGreaterThan(5_000);

    await clock.finish(Promise.all(times(200, (at) => client.command(...place(at)))));
    expect(delays.length).toBeGreaterThan(100);
    expect(Math.max(...delays)).toBeLessThan(1_000);
  });
});

describe('a fixed pool of 1,400 workers', () => {
  it('is never refused, although it always waits and the speed of the node varies', async () => {
    const pool = plainCallers('prod');
    pool.work(1_400, 500);
    plainCallers('other').work(1);
    for (const rate of [500, 800, 450, 450]) {
      node.entriesPerSecond = rate;
      await clock.advance(4_000);
    }
    expect([Object.keys(pool.results), node.refusals]).toEqual([['applied'], []]);
    expect(pool.results.applied).toBeGreaterThan(8_000);
  });

  it('is refused after a stall of the node, but not for ever', async () => {
    const pool = plainCallers('prod');
    pool.work(1_400, 1_000);
    node.entriesPerSecond = 0;
    await clock.advance(9_000);
    node.entriesPerSecond = 400;
    await clock.advance(30_000);
    const before = { ...pool.results };
    expect(before.OVERLOADED).toBeGreaterThan(0);
    await clock.advance(8_000);
    expect(pool.results).toEqual({ ...before, applied: before.applied + 8 * 400 });
  });
});

describe('a lasting excess', () => {
  it('is refused before its callers time out, if the wait grows', async () => {
    node.entriesPerSecond = 200;
    const { call, results } = plainCallers('prod');
    for (let step = 0; step < 400; step += 1) {
      void times(27, call);
      await clock.advance(100);
    }
    expect(Object.keys(results).sort()).toEqual(['OVERLOADED', 'applied']);
    expect(results.applied).toBeGreaterThan(0.99 * 40 * 200);
  });

  it('is refused as soon as its callers time out and repeat, and then completes', async () => {
    const clients = [];
    for (const namespace of ['prod', 'prod', 'prod', 'other'])
      clients.push(await connect(namespace, { timeoutMs: 60_000 }));
    const calls = times(4_000, (at) => clients[at % 4].command(...place(at)));
    await clock.advance(2_400);
    expect(node.refusals).toEqual([]);
    await clock.advance(600);
    expect(node.refusals).toContainEqual(['commands', 'prod', 'backlog', expect.any(Number)]);
    await clock.finish(Promise.all(calls));
  });
});

it('counts every refusal by its namespace and limit', async () => {
  Object.assign(node.quotas, { a: { commands: 64 }, b: { commandsPerSecond: 10 } });
  const [a, b] = [plainCallers('a'), plainCallers('b')];
  const errors = await clock.finish(Promise.all([...times(7_000, a.call), ...times(100, b.call)]));
  const expected = {};
  for (const { details } of errors.filter(Boolean)) {
    const labels = ['commands', details.namespace, details.limit];
    (expected[labels.join()] ??= [...labels, 0])[3] += 1;
  }
  expect(node.refusals.sort()).toEqual(Object.values(expected).sort());
  expect(a.results.OVERLOADED).toBeGreaterThan(6_500);
  expect(b.results.RATE_LIMITED).toBeGreaterThan(50);
});

describe('leases of every sort', () => {
  it.each([
    ['the fair queue', place, {}, {}],
    ['the intake and the slots', place, { commands: 64 }, { routing: 'any' }],
    ['the rate limit', place, { commandsPerSecond: 50 }, {}],
    ['the work queue', putJob, {}, {}],
  ])(
    'survive a flood of their own namespace and client at %s',
    async (_, commandOf, quota, options) => {
      node.entriesPerSecond = 200;
      node.quotas.prod = quota;
      const client = await connect('prod', { timeoutMs: 60_000, ...options });
      const run = (...command) => clock.finish(client.command(...command));
      const ttlMs = 6_000;
      const held = [await clock.finish(client.lock('lock', { ttlMs }))];
      const hold = (lease) => new Promise(() => held.push(lease));
      client.elect('leader', { ttlMs }, hold);
      await run('CreateShardMap', {
        map: 'm',
        keyspace: 'range',
        shards: [{ shardId: 's', start: '', end: '', node: 'w' }],
      });
      client.shards({ map: 'm', service: 'workers', instance: 'w', ttlMs }, hold);
      await clock.finish(
        client.register({ service: 'api', instanceId: 'a', address: 'a', port: 1, ttlMs }),
      );
      await run(...putJob('owned'));
      const claim = { name: 'j-owned', owner: 'me', ttlMs };
      const { fence } = await run('ClaimJob', claim);
      await clock.advance(1_000);
      expect(held).toHaveLength(3);

      const events = new Set();
      node.partitions.onApplied(({ changes }) => changes.forEach(({ type }) => events.add(type)));
      const flood = plainCallers('prod', commandOf);
      flood.work(2_000);
      void Promise.allSettled(times(3_000, (at) => client.command(...commandOf(`own-${at}`))));
      plainCallers('other').work(10);
      for (let renewal = 0; renewal < 6; renewal += 1) {
        await clock.advance(ttlMs / 3);
        await run('ClaimJob', claim, { expect: { fence }, timeoutMs: ttlMs / 2 });
      }
      expect(held.map(({ signal }) => signal.aborted)).toEqual([false, false, false]);
      expect([...events].filter((type) => !/TenantPlaced|JobChanged/.test(type))).toEqual([]);
      expect(
        new Set(node.refusals.map(([share, namespace]) => `${share} of ${namespace}`)),
      ).toEqual(new Set(['commands of prod']));
    },
  );
});

it('lists a delayed write under its field key until it is applied, so that a rotation waits for it', async () => {
  const client = await connect('prod');
  node.entriesPerSecond = 0;
  const data = { name: 'j', size: 1, token: 'secret' };
  const setting = {
    namespace: 'prod',
    commandId: randomUUID(),
    data: { kind: 'job', id: 'j', data },
  };
  const writes = Promise.all([
    client.command('PutJob', data),
    node.setRecordService.executeAsLeader(setting, null),
  ]);
  await Promise.race([writes, clock.advance(1_000)]);
  expect(node.keys.inUse.size).toBe(2);
  node.entriesPerSecond = 400;
  await clock.finish(writes);
  expect(node.keys.inUse.size).toBe(0);
});
