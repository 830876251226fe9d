import { describe, expect, it } from '@jest/globals';
import { MemoryMetad } from '@metad/client/testing';
import { expandEqualShards } from './equal-shards.js';

const expand = (data): any => expandEqualShards({ map: 'orders', ...data });

describe('the short form of CreateShardMap', () => {
  it.each([1, 3, 10, 11, 64, 500])('gives a valid map of %i equal shards', async (count) => {
    const memory = new MemoryMetad({ gathered: 'none' });
    const client = await memory.client('prod');
    await client.command('CreateShardMap', expand({ shards: String(count) }));
    const { shards } = (await client.query('GetShardMap', { map: 'orders' })).item.data;
    await memory.close();
    const sizes = shards.map(({ start, end }) => Number(end) - Number(start));
    const ids = shards.map(({ shardId }) => shardId);
    expect(shards).toHaveLength(count);
    expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
    expect(ids).toEqual([...ids].sort());
  });

  it('puts the shards on the given node, and on "unassigned" by default', () => {
    const shard = { shardId: 's0', start: 0, end: 2 ** 32 };
    expect(expand({ shards: 1 }).shards).toEqual([{ ...shard, node: 'unassigned' }]);
    expect(expand({ shards: 1, node: 'a' })).toEqual({
      map: 'orders',
      keyspace: 'hash',
      shards: [{ ...shard, node: 'a' }],
    });
  });

  it('leaves the long form unchanged', () => {
    expect(expand({ shards: [], node: 'a' })).toEqual({ map: 'orders', shards: [], node: 'a' });
  });

  it.each([
    [{ shards: 0 }, 'shards must be a whole number from 1 to 4096, not "0"'],
    [{ shards: 2.5 }, 'shards must be a whole number'],
    [{ shards: '99999999999' }, 'shards must be a whole number'],
    [{ shards: 4, keyspace: 'range' }, 'needs keyspace=hash'],
    [{ shards: 4, node: '' }, 'node must be'],
  ])('rejects %j', (data, message) => {
    expect(() => expand(data)).toThrow(message);
  });
});
