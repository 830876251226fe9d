import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MetadClient } from './metad-client.js';
import { ManualClock, MemoryBroker } from './testing/index.js';

const applied = { outcome: 'applied', version: 1, events: [], record: null, position: 'm1.aa.1.5' };
const assign = { tenantId: 'acme', resourceId: 'db-1', node: 'n1' };
const ALL = '_INBOX.{namespace}.backend';

let broker, node, connection, client, clock, subscribed: string[], requests;

beforeEach(() => {
  broker = new MemoryBroker();
  clock = new ManualClock();
  node = broker.connect();
  requests = [];
  node.subscribe('metad.v1.>', { callback: (_, message) => requests.push(message) });
  connection = broker.connect();
  subscribed = [];
  const subscribe = connection.subscribe.bind(connection);
  connection.subscribe = (subject, options) => {
    subscribed.push(subject);
    return subscribe(subject, options);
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
