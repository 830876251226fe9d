import { describe, expect, it } from '@jest/globals';
import { ManualClock, MemoryBroker } from '@metad/client/testing';
import { applyTestKind } from '../consensus/kinds/testing/applied.js';
import { TestRequest } from '../transport/testing/test-request.js';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { TestWatchConsumer, WatchTestNode } from './testing/watched-node.js';

const RESET = { event: 'reset', reason: 'DEFAULTS_CHANGED', available: null };
const tier = (value: string) => ({ tier: { type: 'text', default: value } });
const disks = (fields: object) => ({
  disks: {
    type: 'list',
    max: 4,
    of: { type: 'object', fields: { name: { type: 'text' }, ...fields } },
  },
});

function startNode(initial: object = {}) {
  const clock = new ManualClock();
  const log = new FakeWatchLog(2);
  const node = new WatchTestNode(log);
  const { kinds } = node;
  const apply = (fields: object, kind = 'cell') =>
    applyTestKind(kinds, {
      kind,
      about: kind,
      key: ['name'],
      fields: { host: { type: 'text' }, ...fields },
    });
  apply(initial);
  const connection = new MemoryBroker().connect();
  const service = node.createService({ clock }, node.createDelivery(connection));
  let opened = 0;
  async function watch(fields: object = { watchDefaults: true }) {
    const inbox = `_INBOX.prod.${(opened += 1)}`;
    const received: object[] = [];
    connection.subscribe(inbox, {
      callback: (_error, { data }) => void received.push(JSON.parse(Buffer.from(data).toString())),
    });
    const body = JSON.stringify({ watchId: 'w', inbox, filter: { kind: 'cell' }, ...fields });
    const reply = await service.openOrClose(new TestRequest(['prod'], Buffer.from(body)));
    return { received, reply };
  }
  return { service, kinds, apply, watch, settle: () => clock.advance(0) };
}

describe('a watch with watchDefaults', () => {
  it.each([
    ['is added', {}, tier('free')],
    ['is changed', tier('free'), tier('paid')],
    ['is removed', tier('free'), { tier: { type: 'text', optional: true } }],
    ['is implied by the type', {}, { labels: { type: 'labels' } }],
    ['is added to the items of a list', disks({}), disks(tier('free'))],
  ])('is reset when a default %s', async (_name, before, after) => {
    const { apply, watch, settle } = startNode(before);
    const { received, reply } = await watch();
    apply(after);
    await settle();
    expect(received).toEqual([RESET]);
    expect(reply).toMatchObject({ defaultsHash: expect.any(String) });
    expect((await watch()).reply['defaultsHash']).not.toBe(reply['defaultsHash']);
  });

  it('stays open through other changes of the kinds, and keeps its hash', async () => {
    const { kinds, apply, watch, settle } = startNode(tier('free'));
    const { received, reply } = await watch();
    apply({ note: { type: 'text', optional: true }, ...tier('free') });
    apply(tier('paid'), 'rack');
    expect((await watch()).reply).toEqual({ ...reply, kindGeneration: 2 });
    kinds.learn({ kinds: { generation: 4, applied: [] } });
    await settle();
    expect(received).toEqual([]);
    apply(tier('paid'));
    await settle();
    expect(received).toEqual([RESET]);
  });

  it('is also reset within the node', async () => {
    const { service, apply } = startNode();
    const sink = new TestWatchConsumer();
    await service.open('prod', { kind: 'cell' }, 'now', sink, undefined, true);
    apply(tier('free'));
    expect(sink).toMatchObject({ received: [RESET], closed: true });
  });

  it('needs a kind', async () => {
    await expect(startNode().watch({ watchDefaults: true, filter: {} })).rejects.toThrow(
      'needs a filter that names a kind',
    );
  });
});

it('a watch without watchDefaults gets no new key and no message when a default is added', async () => {
  const { apply, watch, settle } = startNode();
  const { received, reply } = await watch({});
  apply(tier('free'));
  await settle();
  expect(Object.keys(reply)).toEqual(['watchId', 'node', 'position', 'kindGeneration']);
  expect(received).toEqual([]);
});
