import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { defineKind } from '@metad/kinds';
import type { MetadClient } from '../metad-client.js';
import { MemoryMetad } from '../testing/index.js';

const counter = defineKind({
  kind: 'counter',
  about: 'Counters',
  key: ['name'],
  partitionKey: 'kinds/counter/{namespace}/{name}',
  fields: { count: { type: 'integer' }, note: { type: 'text', optional: true } },
  commands: { PutCounter: 'put', PatchCounter: 'patch', DeleteCounter: 'delete' },
  events: { CounterChanged: 'put', CounterDeleted: 'delete' },
});

let memory: MemoryMetad<typeof counter>;
let metad: MetadClient<typeof counter>;

beforeEach(async () => {
  memory = new MemoryMetad({ kinds: [counter], gathered: 'none' });
  metad = await memory.client({ namespace: 'prod', backoff: { baseMs: 1, capMs: 2 } });
  await metad.command('PutCounter', { name: 'c', count: 0, note: 'new' });
});
afterEach(() => memory.close());

const stored = async () => (await metad.query('GetCounter', { name: 'c' })).item.data;

describe('update', () => {
  it('loses none of several concurrent changes', async () => {
    const increment = () =>
      metad.update('counter', 'c', ({ name, count }) => ({ name, count: count + 1 }), {
        timeoutMs: 600_000,
      });
    await Promise.all(Array.from({ length: 10 }, increment));
    expect(await stored()).toEqual({ name: 'c', count: 10 });
  });

  it('removes fields and labels of a kind that has only a merge command', async () => {
    const key = { tenantId: 'acme', resourceId: 'db' };
    const labels = { a: '1', b: '2' };
    await metad.command('AssignResource', { ...key, node: 'n1', type: 'db', labels });
    const { record } = await metad.update('resource', 'acme/db', (data) => {
      delete (data.labels as Record<string, string>)['a'];
      return { ...data, type: undefined } as never;
    });
    expect(record?.data).toEqual({ ...key, node: 'n1', labels: { b: '2' } });
  });

  it('is a noop if the data stays the same', async () => {
    expect(await metad.update('counter', 'c', (data) => data)).toMatchObject({ outcome: 'noop' });
  });

  it('does not recreate a record that is deleted in between', async () => {
    const update = metad.update(
      'counter',
      'c',
      async (data) => {
        await metad.command('DeleteCounter', { name: 'c' });
        return data;
      },
      { timeoutMs: 600_000 },
    );
    await expect(update).rejects.toMatchObject({ code: 'NOT_FOUND' });
  });

  it('gives up with the conflict when the time is over', async () => {
    let now = 0;
    const clock = { ...memory.wire.clock, monotonic: () => now };
    const client = await memory.client({ namespace: 'prod', clock });
    const update = client.update('counter', 'c', async (data) => {
      now += 6_000;
      await metad.command('PatchCounter', { name: 'c', count: now });
      return data;
    });
    await expect(update).rejects.toMatchObject({ code: 'VERSION_CONFLICT' });
    expect(await stored()).toMatchObject({ count: 12_000 });
  });

  it.each([
    ['counter', 'c', (data) => ({ ...data, name: 'd' }), 'data.name is part of the key'],
    ['counter', 'c', () => undefined, 'data must be returned'],
    ['counter', 'c', (data) => ({ ...data, count: 'x' }), 'data.count'],
    ['counter', 'c', () => JSON.parse('{'), 'JSON'],
    ['resource', 'db', (data) => data, 'id must have the form <tenantId>/<resourceId>'],
    ['shard-map', 'm', (data) => data, 'has no command that writes a whole record'],
  ])('of %s %s fails without a write (%#)', async (kind, id, change, message) => {
    await expect(metad.update(kind, id, change)).rejects.toThrow(message);
    expect(await stored()).toEqual({ name: 'c', count: 0, note: 'new' });
  });
});
