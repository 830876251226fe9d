import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { eventually, pause } from '../../../../test/fixtures/eventually.js';
import { MetadClient } from '../metad-client.js';
import { MemoryMetad } from '../testing/index.js';

let memory: MemoryMetad;
let client: MetadClient;

beforeEach(async () => {
  memory = new MemoryMetad({ gathered: 'none' });
  client = await memory.client('prod');
});
afterEach(() => memory.close());

const createMap = (map: string, node: string) =>
  client.command('CreateShardMap', {
    map,
    keyspace: 'range',
    shards: [{ shardId: 's1', start: '', end: '', node }],
  });

describe('a shard router', () => {
  it('follows its map from creation to removal, and ignores other maps', async () => {
    let changes = 0;
    const router = client.shardRouter('orders', { onChange: () => (changes += 1) });
    await router.ready();
    expect(router.resolve('x')).toBeNull();

    await createMap('users', 'other');
    await createMap('orders', 'a');
    const split = { map: 'orders', shardId: 's1', at: 'm', newShardId: 's2', node: 'b' };
    await client.command('SplitShard', split);
    await eventually('the split', () => router.resolve('x')?.node === 'b');
    for (const key of ['', 'l', 'm', '😀']) {
      const { item } = await client.query('ResolveShard', { map: 'orders', key });
      expect(router.resolve(key)).toEqual(item);
    }

    await client.command('DropShardMap', { map: 'orders' });
    await eventually('the removal', () => router.resolve('x') === null);
    expect(changes).toBe(3);
  });

  it('throws before it is ready, and keeps its copy after it is closed', async () => {
    await createMap('orders', 'a');
    const router = client.shardRouter('orders');
    expect(() => router.resolve('x')).toThrow('await ready()');
    await router.ready();
    await router.close();
    await client.command('MoveShard', { map: 'orders', shardId: 's1', node: 'b' });
    expect(router.resolve('x')?.node).toBe('a');
    expect(router.standing()).toMatchObject({ ready: true, live: false });
  });

  it('names the invalid argument', async () => {
    await createMap('orders', 'a');
    const router = client.shardRouter('orders');
    await router.ready();
    expect(() => router.resolve(7 as never)).toThrow(': key must');
    expect(() => client.shardRouter('')).toThrow(': map must');
    expect(() => client.routeResolver('a/b')).toThrow(': table must');
    expect(() => client.shardRouter('m', { onChange: 1 as never })).toThrow(': onChange must');
    for (const [name, value] of [
      ['reader', 'a b'],
      ['instance', 7],
      ['maxStaleMs', 1],
    ])
      expect(() => client.shardRouter('m', { [name]: value })).toThrow(name);
    expect(() => client.in('_all').shardRouter('m')).toThrow(/namespace/);
  });
});

describe.each([
  ['shardRouter', 'shard-map', 'x', () => createMap('orders', 'a')],
  [
    'routeResolver',
    'routing-table',
    { host: 'shop.example' },
    () =>
      client.command('PutRoute', {
        table: 'orders',
        routeId: 'r',
        match: { host: 'shop.example' },
        targets: [{ backend: 'shop', weight: 1 }],
      }),
  ],
])('%s', (method, kind, input, write) => {
  it('with a name delays a wait until onChange has ended, and fails once it is closed', async () => {
    let hasEnded = false;
    const onChange = () => pause(20).then(() => (hasEnded = true));
    const router = client[method]('orders', { reader: 'gateway', instance: 'pod-1', onChange });
    await router.ready();
    await write();
    await client.waitForReaders(kind, { expect: ['gateway'] });
    expect(hasEnded).toBe(true);
    expect(router.resolve(input)).not.toBeNull();
    await router.close();
    expect(() => router.resolve(input)).toThrow('the named cache is closed');
    expect((await client.waitForReaders(kind)).covered).toEqual([]);
  });

  it('with a bound fails once a wait has given up on it', async () => {
    const { connection, clock } = memory.wire;
    const other = await MetadClient.over(connection, { namespace: 'prod', clock });
    const router = other[method]('orders', { reader: 'gateway', maxStaleMs: 300 });
    await router.ready();
    connection.cut();
    await write();
    const { covered } = await client.waitForReaders(kind);
    expect(covered).toEqual([{ reader: 'gateway', answered: 0, expired: 1 }]);
    expect(() => router.resolve(input)).toThrow('maxStaleMs is 300');
    connection.restore();
    await other.close();
  });
});

describe('a route resolver', () => {
  it("accepts the headers of Node's HTTP server, and returns null if no route matches", async () => {
    await client.command('PutRoute', {
      table: 'edge',
      routeId: 'beta',
      match: { host: 'shop.example', headers: { 'x-beta': '1' } },
      targets: [{ backend: 'shop', weight: 1 }],
    });
    const resolver = client.routeResolver('edge');
    await resolver.ready();
    const headers = { 'X-Beta': '1', 'set-cookie': ['a', 'b'], accept: undefined };
    expect(resolver.resolve({ host: 'Shop.example:443', headers })?.routeId).toBe('beta');
    expect(resolver.resolve({ host: undefined, headers })).toBeNull();
    expect(() => resolver.resolve('/cart' as never)).toThrow(': request must');
  });
});
