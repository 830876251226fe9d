import { MetadError, PartitionMap } from '@metad/contract';
import { MetadClient } from '../metad-client.js';
import { ManualClock, MemoryBroker, MemoryMetad } from '../testing/index.js';

const range = (length) => Array.from({ length }, (_, at) => at);
const refusal = (details) => new MetadError('OVERLOADED', 'as scripted', details).toBody();
const place = (client, tenantId, options = {}) =>
  client.command('PlaceTenant', { tenantId, cell: 'eu' }, options);

it('evicts every tenant that a burst places and then evicts', async () => {
  const metad = new MemoryMetad({ gathered: 'none' });
  const client = await metad.client({ namespace: 'prod', clock: new ManualClock() });
  const evict = (tenantId) => client.command('EvictTenant', { tenantId });
  await Promise.all(
    range(2_000).flatMap((at) => [place(client, `t${at}`), at % 10 === 0 && evict(`t${at}`)]),
  );
  const found = range(200).map((at) => client.find('GetTenant', { tenantId: `t${at * 10}` }));
  expect((await Promise.all(found)).filter(Boolean).length).toBe(0);
  await metad.close();
});

describe('the order of first attempts', () => {
  const applied = { outcome: 'applied', version: 1, position: 'm1.aa.1.1', events: [] };
  let clock, connection, client, calls, received, subjects, latencyMs, nextReply;

  /** Connects to a cluster with one partition, which answers each command after `latencyMs`. */
  async function start(options = {}) {
    [clock, calls, received, subjects, latencyMs] = [new ManualClock(), [], [], [], 100];
    const broker = new MemoryBroker(false);
    const { data: map } = PartitionMap.withEqualRanges(1);
    const node = broker.answer('metad.v1.admin._any.cluster.map', () => ({ map }));
    const answer = ({ meta }) => {
      const reply = nextReply ?? applied;
      nextReply = undefined;
      if (meta) received.push(Number(meta.actor));
      return reply;
    };
    const callback = (_error, { subject, data, reply }) => {
      subjects.push(subject);
      const body = JSON.parse(Buffer.from(data).toString());
      const text = JSON.stringify(Array.isArray(body) ? body.map(answer) : answer(body));
      clock.after(latencyMs, () => node.publish(reply, text));
    };
    for (const subject of ['metad.v1.cmd.*.*', 'metad.v1.p.1.cmd'])
      node.subscribe(subject, { callback });
    connection = broker.connect();
    client = await MetadClient.over(connection, { namespace: 'prod', clock, ...options });
  }

  /** Also loads the partition map. A refusal for the limit `backlog` opens a send window of 64. */
  async function startRefused(details = { limit: 'backlog' }, options = {}) {
    await start(options);
    nextReply = refusal(details);
    await Promise.all([place(client, 'first'), clock.advance(500)]);
  }

  /** Makes a call whose actor is its number. */
  function call(options = {}, name = 'PlaceTenant', data = { tenantId: 't', cell: 'eu' }) {
    const meta = { actor: String(calls.length) };
    const result = client.command(name, data, { ...options, meta }).catch(({ code }) => code);
    calls.push(result);
    return result;
  }
  const burst = (count, options = {}) => range(count).map(() => call(options));
  const lock = { group: 'g', name: 'n', owner: 'o' };
  const claim = () => call({ wait: { ms: 1_000 } }, '_AcquireLock', { ...lock, ttlMs: 9_000 });

  async function expectAllInOrder() {
    await clock.advance(10_000);
    expect(received).toEqual(range(calls.length));
  }

  afterEach(() => client.close());

  it('holds when a window expires between two calls', async () => {
    await startRefused();
    await clock.advance(9_599);
    void call();
    // `advance` would let promises run between the two calls.
    clock.time += 1;
    void call();
    await expectAllInOrder();
  });

  it('holds for calls that are made while others leave the window', async () => {
    await startRefused();
    for (const result of burst(100)) void result.then(() => call());
    await expectAllInOrder();
  });

  it('holds for a claim that may be parked', async () => {
    await startRefused();
    void burst(100);
    void call({}, '_ReleaseLock', lock);
    void claim();
    await expectAllInOrder();
  });

  it('does not make commands wait for the replies to parked claims', async () => {
    await startRefused();
    void range(100).map(claim);
    void call();
    await clock.advance(1);
    expect(received).toEqual(range(101));
  });

  it('holds when more than pendingMax calls wait in the window', async () => {
    await startRefused(undefined, { pendingMax: 200 });
    void burst(400);
    await expectAllInOrder();
  });

  it('holds for a call that waits for most of its time', async () => {
    await startRefused();
    void burst(600);
    void call({ timeoutMs: 1_200 });
    void burst(200);
    await expectAllInOrder();
  });

  it('omits a call that has too little time left for a reply, and fails it', async () => {
    await startRefused();
    void burst(150);
    const late = call({ timeoutMs: 250 });
    void call();
    await clock.advance(1_000);
    expect(await late).toBe('OVERLOADED');
    expect(received).toEqual([...range(150), 151]);
  });

  it('holds for calls that wait for the connection, and calls during the reconnect', async () => {
    await start();
    connection.cut();
    await clock.advance(1);
    void call({ signal: new AbortController().signal });
    void call();
    connection.restore();
    for (let tick = 0; tick < 10; tick += 1) await Promise.resolve(void call());
    await expectAllInOrder();
  });

  it('holds for a command that is sent alone', async () => {
    await startRefused();
    void burst(3);
    const commands = [{ command: 'EvictTenant', data: { tenantId: 't' } }];
    void call({}, 'Transaction', { commands });
    await expectAllInOrder();
  });

  it('keeps a burst on one route when the partition map arrives', async () => {
    await start();
    void burst(1_600);
    await expectAllInOrder();
    expect(new Set(subjects)).toEqual(new Set(['metad.v1.cmd.prod.PlaceTenant']));
    await Promise.all([call(), clock.advance(100)]);
    expect(subjects.at(-1)).toBe('metad.v1.p.1.cmd');
  });

  it('does not make commands wait because a lock has too many waiters', async () => {
    await startRefused({ limit: 'lockWaitersMax' });
    void burst(200);
    await clock.advance(1);
    expect(received).toEqual(range(200));
  });
});

describe('while the send windows are full', () => {
  const ttlMs = 3_000;
  let metad, clock, client, other, flood;

  beforeEach(async () => {
    [metad, clock, flood] = [new MemoryMetad({ gathered: 'none' }), new ManualClock(), []];
    const { connection } = metad.wire;
    const publish = connection.publish.bind(connection);
    connection.publish = (subject, payload, options) =>
      String(payload).includes('flood')
        ? publish(options.reply, JSON.stringify(refusal({ limit: 'backlog' })))
        : publish(subject, payload, options);
    const options = { namespace: 'prod', routing: 'any', clock };
    const backoff = { baseMs: 0, capMs: 0 };
    client = await MetadClient.over(connection, { ...options, backoff });
    other = await metad.client(options);
  });

  afterEach(async () => {
    for (const controller of flood) controller.abort();
    await Promise.all([client.close(), advance(1_000)]);
    await metad.close();
  });

  async function advance(ms) {
    for (let leftMs = ms; leftMs > 0; leftMs -= 250) {
      await metad.advance(250);
      await clock.advance(250);
    }
  }

  /** Makes calls that are always refused. A call that queues behind them waits for longer than `ttlMs`. */
  async function fillWindow(send = (options) => place(client, 'flood', options)) {
    for (let nth = 0; nth < 1_000; nth += 1) {
      flood.push(new AbortController());
      send({ timeoutMs: 60_000, signal: flood.at(-1).signal }).catch(() => {});
    }
    await clock.advance(0);
  }

  async function lockUntilClosed() {
    const lock = await client.lock('l', { ttlMs });
    lock.signal.addEventListener('abort', () => void lock.release());
    return lock;
  }

  it('locks, leaderships and shards are renewed', async () => {
    const shards = range(2).map((at) => {
      return { shardId: `s${at}`, start: at * 2 ** 31, end: (at + 1) * 2 ** 31, node: 'none' };
    });
    await client.command('CreateShardMap', { map: 'm', keyspace: 'hash', shards });
    const signals = { lock: (await lockUntilClosed()).signal };
    client.elect('e', { ttlMs }, ({ signal }) => void (signals.leadership ??= signal));
    const worker = { map: 'm', service: 'mail', instance: 'a', ttlMs };
    client.shards(worker, ({ shard, signal }) => void (signals[shard.shardId] ??= signal));
    await advance(1_000);
    await fillWindow();
    await advance(ttlMs + 250);
    const held = Object.keys(signals).filter((name) => !signals[name].aborted);
    expect(held.sort()).toEqual(['leadership', 'lock', 's0', 's1']);
  });

  it('a registration is looked up and renewed', async () => {
    const key = { service: 'api', instanceId: 'a' };
    await client.register({ ...key, address: '10.0.0.1', port: 80, ttlMs });
    await fillWindow();
    await fillWindow((options) =>
      client.find('GetInstance', { ...key, service: 'flood' }, options),
    );
    await advance(ttlMs + 250);
    expect(await other.find('GetInstance', key)).toMatchObject({ item: { data: { port: 80 } } });
  });

  it('the claim of a record is renewed ahead of other commands', async () => {
    const key = { tenantId: 'acme', resourceId: 'db' };
    await client.command('AssignResource', { ...key, node: 'n1' });
    const claim = (options) =>
      client.command('ClaimOwnership', { ...key, owner: 'a', ttlMs }, options);
    const { fence } = await claim({});
    await fillWindow();
    const ended = [];
    void Promise.allSettled([
      place(client, 'acme').then(() => ended.push('other')),
      claim({ expect: { fence } }).then(() => ended.push('renewal')),
    ]);
    await clock.advance(0);
    expect(ended).toEqual(['renewal']);
  });

  it('a lock is acquired although its claim waits for longer than its time to live', async () => {
    await fillWindow();
    let isHeld = false;
    void Promise.allSettled([lockUntilClosed().then(() => (isHeld = true))]);
    await advance(4_500);
    expect(isHeld).toBe(true);
  });

  it('a waiter keeps its place in the queue of a lock', async () => {
    const lock = await other.lock('l', { ttlMs });
    let isHeld = false;
    void Promise.allSettled([lockUntilClosed().then(() => (isHeld = true))]);
    await advance(250);
    await fillWindow();
    await advance(1_500);
    await lock.release();
    await advance(250);
    expect(isHeld).toBe(true);
  });
});
