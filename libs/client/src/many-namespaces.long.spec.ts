import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MetadClient } from './metad-client.js';
import { ManualClock, MemoryBroker, MemoryMetad } from './testing/index.js';

const applied = { outcome: 'applied', version: 1, events: [], record: null, position: 'm1.aa.1.5' };
const assign = { tenantId: 'acme', resourceId: 'db-1', node: 'n1' };
const ALL = '_INBOX.{namespace}.backend';

let broker, node, connection, client, clock, subscribed: string[], openInboxes, requests;

beforeEach(() => {
  broker = new MemoryBroker();
  clock = new ManualClock();
  node = broker.connect();
  requests = [];
  node.subscribe('metad.v1.>', { callback: (_, message) => requests.push(message) });
  connection = broker.connect();
  subscribed = [];
  openInboxes = 0;
  const subscribe = connection.subscribe.bind(connection);
  connection.subscribe = (subject, options) => {
    subscribed.push(subject);
    openInboxes += 1;
    const subscription = subscribe(subject, options);
    const unsubscribe = () => {
      openInboxes -= 1;
      subscription.unsubscribe();
    };
    return { unsubscribe };
  };
});

afterEach(async () => {
  delete process.env['NATS_INBOX_PREFIX'];
  await client.close();
  connection.close();
});

async function start(options = {}) {
  const common = { namespace: 'fleet', routing: 'any', clock } as const;
  client = await MetadClient.over(connection, { ...common, ...options });
}
const settle = () => new Promise((resolve) => setImmediate(resolve));
const withoutTokens = (subject) => subject.replace(/metad[0-9a-f]{24}/g, 'T');
const answer = ({ reply }, body: object = applied) => node.publish(reply, JSON.stringify(body));

describe('a client with the login for all namespaces', () => {
  it.each(['option', 'environment'])('has one subscription for replies (%s)', async (source) => {
    if (source === 'environment') process.env['NATS_INBOX_PREFIX'] = ALL;
    await start(source === 'option' ? { inboxPrefix: ALL } : {});
    const calls = [
      client.command('AssignResource', assign),
      client.in('acme').command('AssignResource', assign),
      client.in('_all').query('ListResources', {}),
    ];
    await settle();
    expect(requests.map(({ reply }) => withoutTokens(reply))).toEqual([
      '_INBOX.fleet.backend.T.1',
      '_INBOX.acme.backend.T.2',
      '_INBOX._all.backend.T.3',
    ]);
    expect(subscribed.map(withoutTokens)).toEqual(['_INBOX.*.backend.T.*']);
    for (const request of requests) answer(request, { ...applied, items: [] });
    await Promise.all(calls);
  });

  it("receives a watch's messages below the namespace and the user", async () => {
    await start({ inboxPrefix: ALL });
    const first = client.in('_all').watch({ kind: 'resource' })[Symbol.asyncIterator]().next();
    first.catch(() => {});
    await settle();
    const { inbox } = JSON.parse(Buffer.from(requests[0].data).toString());
    expect(withoutTokens(inbox)).toBe('_INBOX._all.backend.T~T');
  });
});

it('leaves any other value of NATS_INBOX_PREFIX to metactl', async () => {
  process.env['NATS_INBOX_PREFIX'] = '_INBOX.acme.ann';
  await start();
  const call = client.command('AssignResource', assign);
  await settle();
  expect(subscribed.map(withoutTokens)).toEqual(['_INBOX.fleet.T.*']);
  answer(requests[0]);
  await call;
});

const customers = (count) => Array.from({ length: count }, (_, at) => `c${at}`);
const call = (namespace, options = {}, resourceId = 'db-1') =>
  client.in(namespace).command('AssignResource', { ...assign, resourceId }, options);

describe('a burst of calls to many namespaces', () => {
  it.each([
    ['an inbox for each namespace', {}, 1_024, 1_024],
    ['the login for all namespaces', { inboxPrefix: ALL }, 1, 2_048],
  ])('is answered without a retry, with %s', async (_, options, inboxesMax, inFlightMax) => {
    await start(options);
    const calls = Promise.all(customers(10_000).map((name) => call(name)));
    const peak = { inboxes: 0, inFlight: 0 };
    for (await settle(); requests.length > 0; await settle()) {
      peak.inboxes = Math.max(peak.inboxes, openInboxes);
      peak.inFlight = Math.max(peak.inFlight, requests.length);
      for (const request of requests.splice(0).reverse()) answer(request);
    }
    expect(client.statistics()).toMatchObject({ pending: 0, retries: 0, failed: 0 });
    expect(await calls).toHaveLength(10_000);
    expect(peak).toEqual({ inboxes: inboxesMax, inFlight: inFlightMax });
  });
});

describe('while every inbox awaits a reply', () => {
  const occupy = async (options = {}) => {
    await start();
    for (const name of customers(1_024)) call(name, options).catch(() => {});
    await settle();
    return requests.splice(0);
  };
  const namespacesOfRequests = () => requests.map(({ subject }) => subject.split('.')[3]);

  it("calls wait in order, except those for the client's own namespace and aborted ones", async () => {
    const [first, second] = await occupy();
    const abort = new AbortController();
    call('aborted', { signal: abort.signal }).catch(() => {});
    for (const name of ['late', 'c5', 'fleet']) call(name, {}, 'db-2').catch(() => {});
    abort.abort();
    await settle();
    expect(namespacesOfRequests()).toEqual(['fleet']);
    for (const request of [first, second]) answer(request);
    await settle();
    expect(namespacesOfRequests()).toEqual(['fleet', 'late', 'c5']);
  });

  it('a command whose time ends has certainly had no effect', async () => {
    await occupy();
    const failure = call('late', { timeoutMs: 100 }).catch((error) => error);
    for (let step = 0; step < 10; step += 1) await Promise.all([clock.advance(50), settle()]);
    expect(await failure).toMatchObject({ code: 'OVERLOADED', definite: true });
    expect(requests).toEqual([]);
  });

  it('no call waits for requests that are parked in the queues of locks', async () => {
    await occupy({ wait: { ms: 5_000 } });
    call('late').catch(() => {});
    await settle();
    expect(namespacesOfRequests()).toEqual(['late']);
  });
});

describe.each([undefined, null, NaN, 42, '', '*', '>', 'a.b', 'a b', 'x'.repeat(65), {}])(
  'the namespace %p',
  (name: any) => {
    const invalid = expect.objectContaining({ code: 'INVALID_ARGUMENT' });

    it('is refused by in() of a client and of a handle', async () => {
      await start();
      expect(() => client.in(name)).toThrow(invalid);
      expect(() => client.kind({ kind: 'cell', key: ['id'], fields: {} }).in(name)).toThrow(
        invalid,
      );
    });

    it("is refused by MemoryMetad's erase", async () => {
      const memory = new MemoryMetad({ gathered: 'none' });
      client = await memory.client('fleet');
      await expect(memory.erase({ namespace: name })).rejects.toEqual(invalid);
      await memory.close();
    });

    it('in the options fails the calls that would use it, but leaves in() usable', async () => {
      await start({ namespace: name });
      await expect(client.command('AssignResource', assign)).rejects.toEqual(invalid);
      await expect(client.query('ListResources', {})).rejects.toEqual(invalid);
      const steps = [{ command: 'AssignResource', data: assign }];
      await expect(client.transaction(steps)).rejects.toEqual(invalid);
      expect(() => client.watch({})).toThrow(invalid);
      expect(requests).toEqual([]);
      expect(client.in('acme').namespace).toBe('acme');
    });
  },
);
