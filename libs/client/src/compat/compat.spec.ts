import { deepStrictEqual } from 'node:assert';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { getPartitionKey, getPrefixPartitionKey } from '@metad/contract';
import { commandPoint, queryPoint, RecordCache, type MetadClient } from '../index.js';
import { MemoryMetad } from '../testing/index.js';

const key = { tenantId: 'acme', resourceId: 'db-1' };
let metad: MemoryMetad;
let client: MetadClient;

beforeEach(async () => {
  metad = new MemoryMetad();
  client = await metad.client('prod');
});
afterEach(() => metad.close());

describe("release 0.1's fields on nested records", () => {
  it('are readable in replies, lists, errors and caches', async () => {
    const cache = client.cache('resource', { indexes: { node: (record) => record.node } });
    await cache.ready();
    const { record } = await client.command('AssignResource', { ...key, node: 'a', type: 'db' });
    expect(record['node']).toBe('a');
    const { item } = await client.query('GetResource', key);
    expect([item.tenantId, item.resourceId, item.node, item.labels]).toEqual([
      'acme',
      'db-1',
      'a',
      {},
    ]);
    expect([item.kind, item.id]).toEqual(['resource', 'acme/db-1']);
    expect((await client.query('ListResources', {})).items[0].node).toBe('a');
    const error = await client
      .command('AssignResource', { ...key, node: 'b' }, { expect: { node: 'c' } })
      .catch((rejection) => rejection);
    expect(error.details.record.node).toBe('a');
    await metad.advance(0);
    expect(cache.by('node', 'a')).toEqual([item]);
  });

  it('cover every field of every built-in kind', async () => {
    const shards = [{ shardId: 's', start: '', end: '', node: 'a' }];
    const instance = { service: 'web', instanceId: 'i', address: 'h', port: 80, zone: 'z' };
    const route = { table: 't', routeId: 'r', match: {}, targets: [{ backend: 'b', weight: 1 }] };
    const replies = await Promise.all([
      client.command('PlaceTenant', { tenantId: 'acme', cell: 'c', node: 'a', tier: 'gold' }),
      client.command('AssignResource', { ...key, node: 'a' }),
      client.command('RegisterInstance', { ...instance, ttlMs: 5_000 }),
      client.command('CreateShardMap', { map: 'm', keyspace: 'range', shards }),
      client.command('PutRoute', route),
    ]);
    for (const { record } of replies) {
      for (const [name, value] of Object.entries(record.data)) expect(record[name]).toBe(value);
    }
    const { item } = await client.query('ResolveShard', { map: 'm', key: 'k' });
    expect(item.version).toBe(replies[3].version);
  });

  it('do not show in JSON, copies or comparisons, and can be assigned', async () => {
    const { record } = await client.command('AssignResource', { ...key, node: 'a' });
    const parsed = JSON.parse(JSON.stringify(record));
    expect(parsed).not.toHaveProperty('node');
    expect({ ...record }).not.toHaveProperty('node');
    expect(record).toStrictEqual(parsed);
    deepStrictEqual(record, parsed);
    expect(Object.assign(record, record.data)).toStrictEqual({ ...parsed, ...parsed.data });
  });
});

describe('a cache of flat resources', () => {
  const flat = (tenantId, type, node) => {
    const data = { tenantId, resourceId: 'db-1', node, type, labels: {} };
    const { type: kind, ...fields } = data;
    return { kind, namespace: 'prod', id: 'db-1', ...fields, version: 1, data };
  };
  const cacheAfter = async (filter, changes) => {
    const watch = {
      close: () => undefined,
      retryLargeMessages: () => undefined,
      async *[Symbol.asyncIterator]() {
        yield { event: 'snapshot', record: flat('acme', 'tenant', 'a') };
        yield { event: 'snapshot-end' };
        for (const change of changes) yield { event: 'change', ...change };
      },
    };
    const cache = new RecordCache('prod', watch as never, { kind: 'resource', ...filter });
    await cache.close();
    return cache;
  };

  it('keeps equal resource ids of different tenants apart', async () => {
    const cache = await cacheAfter({}, [
      { record: flat('globex', 'db', 'b') },
      { record: flat('initech', 'db', 'c') },
      { record: null, before: flat('initech', 'db', 'c') },
    ]);
    expect(cache.size).toBe(2);
    expect(cache.get('acme/db-1').data.node).toBe('a');
    expect(cache.get('globex/db-1').data.node).toBe('b');
  });

  it.each([{ id: 'db-1' }, { id: 'acme/db-1' }, { type: 'db' }])(
    'keeps a changed record that matches %j',
    async (filter) => {
      const cache = await cacheAfter(filter, [{ record: flat('acme', 'db', 'b') }]);
      expect(cache.get('acme/db-1').data.node).toBe('b');
    },
  );
});

it('commandPoint and queryPoint return the hashes of release 0.1', () => {
  const point = getPartitionKey('tenants/acme/resources/db-1');
  expect(commandPoint('prod', 'AssignResource', key)).toBe(point);
  expect(commandPoint('prod', 'Batch', { commands: [{ command: 'EvictTenant', data: key }] })).toBe(
    point,
  );
  expect(queryPoint('prod', 'ResolveShard', { map: 'm' })).toBe(
    getPrefixPartitionKey('shard-maps/prod/m'),
  );
  expect(queryPoint('prod', 'ListResources', key)).toBeNull();
});
