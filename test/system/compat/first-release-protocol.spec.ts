import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { retryUntilFinalReply } from '../../fixtures/cluster/replies.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';

const FLAT_POSITION = /^m1\.\w+\.\d+\.\d+(,m1\.\w+\.\d+\.\d+)+$/;
const NESTED_POSITION = /^m1\.\w+\.\d+\.\d+(,\d+\.\d+)+$/;
const db = { tenantId: 'acme', resourceId: 'db' };

describe.each(['nested', 'flat'])('the protocol of release 0.1 in the %s form', (form) => {
  let cluster: TestCluster;
  let start: string;
  const isFlat = form === 'flat';

  const command = (name, data, envelope = {}, namespace = 'prod') =>
    cluster.request(`cmd.${namespace}.${name}`, { commandId: randomUUID(), data, ...envelope });
  const query = (name, params, envelope = {}, namespace = 'prod') =>
    cluster.request(`query.${namespace}.${name}`, { params, ...envelope });
  const post = (node, path, body) =>
    retryUntilFinalReply(
      path,
      async () => {
        const headers = { 'content-type': 'application/json' };
        const request = { method: 'POST', headers, body: JSON.stringify(body) };
        return (await fetch(`${cluster.httpOf(node)}/api/v1/${path}`, request)).json();
      },
      body,
    );
  const keysOf = (records) => records.map(({ data }) => `${data.tenantId}/${data.resourceId}`);
  const changes = async (filter) =>
    (await query('Catchup', { after: start, filter })).items as Record<string, never>[];

  beforeAll(async () => {
    cluster = await TestCluster.start({
      nodes: 3,
      database: true,
      env: { ...FREQUENT_SNAPSHOTS, METAD_FORM: form },
    });
    const { incarnation } = await cluster.admin('_any', 'cluster.map');
    start = `m1.${incarnation}.1.0,m1.${incarnation}.2.0`;
    await command('PlaceTenant', { tenantId: 'db', cell: 'c1' });
    await command('AssignResource', { ...db, node: 'n1', kind: 'tenant' });
    await command('ClaimOwnership', { ...db, owner: 'ann', ttlMs: 600_000 });
    await command('ClaimOwnership', { ...db, owner: 'ann', ttlMs: 900_000 });
    await command('AssignResource', { tenantId: 'acme-2', resourceId: 'db', node: 'n2' });
    await command('AssignResource', { tenantId: 'zeta', resourceId: 'cache', node: 'n2' });
    await command('AssignResource', { tenantId: 'other', resourceId: 'db', node: 'n3' }, {}, 'dev');
  });

  afterAll(() => cluster.close());

  it('recognises a retry under either name of the type, on every node', async () => {
    const commandId = randomUUID();
    const old = { commandId, data: { ...db, node: 'n1', kind: 'queue' } };
    const current = { commandId, data: { ...db, node: 'n1', type: 'queue' } };
    const first = await cluster.request('cmd.retry.AssignResource', old);
    expect(first.record.data).toEqual({ ...current.data, labels: {} });
    for (const node of cluster.nodes) {
      for (const body of [old, current]) {
        const again = await post(node, 'commands/retry/AssignResource', body);
        expect(again).toEqual({ ...first, outcome: 'duplicate' });
      }
    }
  });

  it('checks preconditions on the old name, key fields and the time to live', async () => {
    const move = (expect) => ({ command: 'AssignResource', data: { ...db, node: 'n1' }, expect });
    const batch = (expect) => command('Batch', { commands: [move(expect)] });
    expect(await batch({ kind: 'tenant', ttlMs: 900_000, ...db })).toMatchObject({
      outcome: 'noop',
    });
    expect((await batch({ ttlMs: 600_000 })).error?.details).toMatchObject({ actual: 900_000 });
    expect((await batch({ kind: 'queue' })).error?.details).toMatchObject({
      field: isFlat ? 'kind' : 'type',
      actual: 'tenant',
    });
  });

  it('lists and counts resources by the old name', async () => {
    expect(keysOf((await query('ListResources', { kind: 'tenant' })).items)).toEqual(['acme/db']);
    expect((await query('CountBy', { kind: 'resource', field: 'kind' })).items).toEqual([
      { namespace: 'prod', value: null, count: 2 },
      { namespace: 'prod', value: 'tenant', count: 1 },
    ]);
  });

  it('finds the history of a short id in all tenants', async () => {
    const params = { kind: 'resource', id: 'db' };
    const history = await query('GetHistory', params);
    expect(new Set(keysOf(history.items))).toEqual(new Set(['acme/db', 'acme-2/db']));
    expect(history.items).toHaveLength(4);
    expect(keysOf((await query('GetHistory', params, {}, '_all')).items)).toContain('other/db');
    const { item } = await query('GetAsOf', { ...params, at: '2999-01-01' });
    const times = history.items.map(({ validFrom }) => validFrom);
    expect(item.updatedAt).toBe(times.sort().at(-1));
  });

  it('filters changes by a short id', async () => {
    await cluster.settled();
    expect(await changes({ kind: 'resource', id: 'db' })).toHaveLength(4);
    expect(await changes({ id: 'db' })).toHaveLength(isFlat ? 5 : 1);
    expect(await changes({ id: 'db', node: 'n2' })).toHaveLength(isFlat ? 1 : 0);
    expect(await changes({ ttlMs: 900_000 })).toHaveLength(isFlat ? 1 : 0);
  });

  it('reads positions of release 0.1, and writes them only in the flat form', async () => {
    const list = await query('ListTenants', {}, { consistency: 'session', position: start });
    expect(list.position).toMatch(isFlat ? FLAT_POSITION : NESTED_POSITION);
    const stale = await query('Catchup', { after: 'm1.old.1.1,m1.old.2.1' });
    expect(stale.error?.details['available']).toMatch(isFlat ? FLAT_POSITION : NESTED_POSITION);
  });

  it('lists the partitions in the partition map', async () => {
    const { map } = await cluster.admin('_any', 'cluster.map');
    const held = { generation: 1, voters: ['n1', 'n2', 'n3'], learners: [] };
    expect(map.partitions).toEqual([1, 2].map((partition) => ({ partition, ...held })));
  });

  it('answers with the same record in every reply', async () => {
    const { item } = await query('GetResource', db);
    const data = { ...db, node: 'n1', type: 'tenant', labels: {} };
    const flat = { ...db, node: 'n1', labels: {}, ttlMs: 900_000, expiresAt: item.ownedUntil };
    expect(item).toEqual({
      ...(isFlat ? { kind: 'tenant', id: 'db', ...flat } : { kind: 'resource', id: 'acme/db' }),
      namespace: 'prod',
      version: expect.any(Number),
      createdAt: expect.any(String),
      updatedAt: expect.any(String),
      owner: 'ann',
      fence: expect.any(Number),
      ownedUntil: expect.any(String),
      data,
    });
    await cluster.settled();
    const history = await query('GetHistory', { kind: 'resource', id: 'acme/db' });
    expect((await query('ListResources', { tenantId: 'acme' })).items).toEqual([item]);
    expect(history.items.at(-1).record).toEqual(item);
    expect((await changes({ kind: 'resource', id: 'acme/db' })).at(-1).record).toEqual(item);
    for (const node of cluster.nodes) {
      const claim = { commandId: randomUUID(), data: { ...db, owner: 'bob' } };
      const { error } = await post(node, 'commands/prod/ClaimOwnership', claim);
      const rule = isFlat ? 'ownership-claimed-when-free' : 'claimed-when-free';
      expect(error?.details).toMatchObject({ rule });
      expect(error?.details['record']).toEqual(item);
    }
  });

  if (!isFlat) return;

  it('pages through resources in the order of their short ids', async () => {
    const first = await query('ListResources', {}, { limit: 2 });
    const rest = await query('ListResources', {}, { cursor: first.cursor });
    expect(keysOf([...first.items, ...rest.items])).toEqual(['zeta/cache', 'acme/db', 'acme-2/db']);
  });

  it('shows the key and the earlier time to live in the history', async () => {
    const { items } = await query('GetHistory', { kind: 'resource', id: 'acme/db' });
    expect(items[0]).toMatchObject({ id: 'db', key: 'acme/db', data: { kind: 'tenant' } });
    expect(items.map(({ record }) => record.ttlMs)).toEqual([undefined, 600_000, 900_000]);
  });

  it('converts each reply to a list of requests at a leader', async () => {
    const lookUp = { namespace: 'prod', query: 'GetResource', params: db };
    const reply = await eventually('a look-up at the leader', async () => {
      const replies = await Promise.all(
        [1, 2].map((partition) => cluster.requestOnce(`p.${partition}.query`, [lookUp])),
      );
      return replies.flat().find(({ item }) => item !== undefined) ?? null;
    });
    expect(reply.item).toMatchObject({ id: 'db', node: 'n1', ttlMs: 900_000 });
  });

  it('publishes events on the subjects of release 0.1', async () => {
    const subjects = new Set<string>();
    const prefix = `${cluster.broker.prefix}.evt.feed.`;
    const feed = cluster.nats.subscribe(`${prefix}*.*`, {
      callback: (_error, { subject }) => void subjects.add(subject.slice(prefix.length)),
    });
    // The feed may lose an event during a leader change, so the records change until both arrive.
    await eventually('two events on the feed', async () => {
      const instance = { service: 'api', instanceId: 'i1', port: 80, ttlMs: 600_000 };
      await command('AssignResource', { ...db, node: randomUUID() }, {}, 'feed');
      await command('RegisterInstance', { ...instance, address: randomUUID() }, {}, 'feed');
      return subjects.size === 2;
    });
    feed.unsubscribe();
    expect(subjects).toEqual(new Set(['resource.db', 'instance.api%2Fi1']));
  });

  it('streams flat records and positions as server-sent events', async () => {
    await cluster.settled();
    const url = `${cluster.httpOf('n1')}/api/v1/watch/prod?kind=resource&id=cache&from=snapshot`;
    let text = '';
    for await (const chunk of (await fetch(url)).body) {
      text += Buffer.from(chunk).toString();
      if (/snapshot-end.*\n\n/s.test(text)) break;
    }
    const [snapshot, end] = [...text.matchAll(/^data: (.*)$/gm)].map(([, json]) =>
      JSON.parse(json),
    );
    expect(snapshot.record).toMatchObject({ kind: 'resource', id: 'cache', node: 'n2' });
    expect(end.position).toMatch(FLAT_POSITION);
    expect(text).toContain(`id: ${end.position}\n`);
  });
});
