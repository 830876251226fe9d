import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { isWatchFilterName } from '@metad/kinds/queries';
import { AdminRouter } from '../admin/admin-router.js';
import { findWatchFilterWarnings } from '../admin/watch-filter-warnings.js';
import { applyTestKind } from '../consensus/kinds/testing/applied.js';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { KindChangeOperations } from './kind-change.operations.js';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { TestWatchConsumer, WatchTestNode } from './testing/watched-node.js';

const RESET = { event: 'reset', reason: 'FILTER_INVALID', available: null };
const text = { type: 'text' };
const labels = { type: 'labels' };
const enumOf = (...values: string[]) => ({ type: 'enum', values });
const objectOf = (fields: object) => ({ type: 'object', fields });
const siteKind = (fields: object, more = {}) => ({
  kind: 'site',
  about: 'A site',
  key: ['name'],
  fields: { host: text, ...fields },
  ...more,
});

function declarationOf(written) {
  const kinds = new KnownKinds();
  applyTestKind(kinds, written);
  return kinds.registry.kind(written.kind).declaration;
}

function startNode(fields: object) {
  const log = new FakeWatchLog(1);
  const node = new WatchTestNode(log);
  const apply = (changed: object, more = {}) => applyTestKind(node.kinds, siteKind(changed, more));
  apply(fields);
  const barrier = { wait: async () => new Map() };
  const service = node.createService({ clock: new ManualClock(), snapshotBarrier: barrier });
  const router = new AdminRouter();
  router.register(new KindChangeOperations(node.sessions));
  const peers = {
    askOrNull: async (name, noun, verb, body) =>
      name === 'silent'
        ? null
        : router.execute(noun, verb, JSON.parse(JSON.stringify(body)), { via: 'node' } as never),
  };
  return {
    node,
    service,
    barrier,
    apply,
    write: (key: string, value: object) => log.append(1, { kind: 'site', key, value }),
    watch: (filter: object, from = 'now', answers = true) =>
      node.watch(from, { kind: 'site', ...filter }, 'prod', answers),
    warningsFor: (changed: object, nodes = ['n1']) =>
      findWatchFilterWarnings(
        peers as never,
        { members: () => nodes },
        node.kinds.now,
        declarationOf(siteKind(changed)),
      ),
  };
}

describe('a watch whose filter loses its field', () => {
  it.each([
    ['a field', { team: text }, { owners: text }, { team: 'a' }],
    ['a field that must differ', { team: text }, {}, { team: { ne: 'a' } }],
    ['a field with a default', { team: { ...text, default: 'a' } }, {}, { team: 'a' }],
    [
      'a member of an object',
      { disk: objectOf({ type: text, zone: text }) },
      { disk: objectOf({ type: text }) },
      { 'disk.zone': 'a' },
    ],
    ['a list', { tags: { type: 'list', of: 'text', max: 4 } }, {}, { tag: 'a' }],
    ['the labels of a selector', { labels }, {}, { selector: 'a=b' }],
    [
      'a field that gets another type',
      { team: text },
      { team: { type: 'integer' } },
      { team: 'a' },
    ],
  ])('is announced, reset and then rejected: %s', async (_name, before, after, filter) => {
    const { service, apply, watch, warningsFor } = startNode(before);
    const [filtered, other] = [watch(filter), watch({ host: 'h' })];
    const cache = new TestWatchConsumer();
    await service.open('prod', { kind: 'site', ...filter }, 'now', cache, undefined, true);
    expect(await warningsFor(after)).toEqual([
      expect.stringMatching(
        /^2 open watches or caches of site in prod will stop receiving changes: /,
      ),
    ]);
    apply(after);
    expect([filtered.received, cache.received, other.received]).toEqual([[RESET], [RESET], []]);
    for (const from of ['m1.aa.1.0', 'snapshot'])
      expect(() => watch(filter, from)).toThrow('filter.');
  });

  it.each(['now', 'm1.aa.1.0', 'snapshot'])(
    'sees no record leave while it is behind (from %s)',
    async (from) => {
      const { node, apply, write, watch } = startNode({ team: text });
      const keys = Array.from({ length: 300 }, (_, at) => `s${at}`);
      for (const key of keys) write(key, { team: 'a' });
      const slow = watch({ team: 'a' }, from, false);
      for (const key of keys) write(key, { team: 'a' });
      await node.settle();
      apply({});
      for (const key of keys) write(key, {});
      slow.answers = true;
      slow.watcher?.answered(slow.marks.at(-1));
      await node.settle();
      expect(slow.received.slice(256)).toEqual([RESET]);
    },
  );

  it('is rejected if the field is dropped while the request waits', async () => {
    const { node, service, barrier, apply } = startNode({ team: text });
    barrier.wait = async () => (apply({}), new Map());
    const filter = { kind: 'site', team: 'a' };
    await expect(
      service.open('prod', filter, 'snapshot', new TestWatchConsumer(), 'linearizable'),
    ).rejects.toThrow('team is not a field of site');
    expect(node.sessions.size).toBe(0);
  });

  it('is reset when its kind returns without the field', () => {
    const { node, apply, watch } = startNode({ team: text });
    const { received } = watch({ team: 'a' });
    node.kinds.learn({ kinds: { generation: 2, applied: [] } });
    expect(received).toEqual([]);
    apply({});
    expect(received).toEqual([RESET]);
  });

  it('continues without a kind for as long as any kind has the field', () => {
    const { node, apply } = startNode({ team: text });
    applyTestKind(node.kinds, siteKind({ team: text }, { kind: 'rack' }));
    const { received } = node.watch('now', { team: 'a' });
    apply({});
    expect(received).toEqual([]);
    applyTestKind(node.kinds, siteKind({}, { kind: 'rack' }));
    expect(received).toEqual([RESET]);
  });
});

describe('a watch whose filter still selects the right records', () => {
  it.each([
    ['an enum loses a value', { team: enumOf('a', 'b') }, { team: enumOf('a') }],
    ['a text becomes an enum', { team: text }, { team: enumOf('a') }],
  ])('continues, with a warning, when %s', async (_name, before, after) => {
    const { node, apply, write, watch, warningsFor } = startNode(before);
    const consumer = watch({ team: { in: ['a', 'b'] } });
    expect(await warningsFor(after)).toEqual([
      expect.stringMatching(/^1 open watch or cache of site in prod will fail to reopen: /),
    ]);
    apply(after);
    write('s', { team: 'a' });
    await node.settle();
    expect(consumer.received).toMatchObject([{ event: 'change', id: 's' }]);
  });

  it('follows a selector through the rename of its labels', async () => {
    const { node, apply, write, watch, warningsFor } = startNode({ labels });
    const consumer = watch({ selector: 'a=b' });
    apply({ labels: { ...labels, from: 'self.tags' }, tags: { ...labels, from: 'self.labels' } });
    expect(await warningsFor({ tags: labels })).toEqual([]);
    apply({ tags: labels });
    write('s', { tags: { a: 'b' } });
    await node.settle();
    expect(consumer.received).toMatchObject([{ event: 'change', id: 's' }]);
  });
});

describe('the warnings of a change to a kind', () => {
  it('add up the watches of all nodes, and name the nodes that do not answer', async () => {
    const { watch, warningsFor } = startNode({ team: text });
    watch({ team: 'a' });
    expect(await warningsFor({}, ['n1', 'n2', 'silent'])).toEqual([
      '2 open watches or caches of site in prod will stop receiving changes: filter.team is not a field of site',
      'the watches on silent were not checked for filters on team of site',
    ]);
    expect(await warningsFor({ team: text, note: text }, ['n1', 'silent'])).toEqual([]);
  });

  it('name at most 20 namespaces', async () => {
    const { node, warningsFor } = startNode({ team: text });
    for (let at = 0; at < 25; at += 1) node.watch('now', { kind: 'site', team: 'a' }, `ns${at}`);
    expect((await warningsFor({}, ['n1', 'n2'])).slice(20)).toEqual([
      'the change affects 10 more open watches or caches of site',
    ]);
  });
});

it('an HTTP watch does not take a dropped field for an unrelated parameter', () => {
  const kind = declarationOf(siteKind({}, { dropped: ['team', 'tags', 'disk'] }));
  const names = ['team', 'tag', 'disk.size', '_'];
  expect(names.filter((name) => !isWatchFilterName(kind, name))).toEqual(['_']);
});
