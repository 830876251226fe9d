import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { defineKind } from '@metad/kinds';
import type { MetadClient } from '../metad-client.js';
import type { ChangeMessage } from '../watch/watch-types.js';
import { MemoryMetad } from './index.js';

const gpuPool = defineKind({
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['region', 'pool'],
  partitionKey: 'kinds/gpu-pool/{namespace}/{region}',
  fields: { size: { type: 'integer', index: true } },
  commands: { PutGpuPool: 'put', DeleteGpuPool: 'delete' },
  events: { GpuPoolChanged: 'put', GpuPoolDeleted: 'delete' },
});
const resource = { tenantId: 'acme', resourceId: 'db-1' };

let memory: MemoryMetad<typeof gpuPool>;
let metad: MetadClient<typeof gpuPool>;

beforeEach(async () => {
  memory = new MemoryMetad({ kinds: [gpuPool], gathered: 'none' });
  metad = await memory.client('prod');
});
afterEach(() => memory.close());

describe('MemoryMetad', () => {
  it.each([
    [{ finalizers: ['cloud'] }, /^kind job: .*finalizers.*reconciled/],
    [{ rules: { version: 1 } }, /^kind job: .*rules.*only in a real node/],
  ])('rejects a declaration with %j', (options, message) => {
    const job = { kind: 'job', about: 'A job', key: ['name'], ...options };
    expect(() => new MemoryMetad({ kinds: [job], gathered: 'none' })).toThrow(message);
  });

  describe('shows in GetHistory', () => {
    const pool = { region: 'eu', pool: 'a' };
    const historyIn = async (client) =>
      (await client.query('GetHistory', { kind: 'gpu-pool', id: 'eu/a' })).items;

    it.each([{}, { kind: 'gpu-pool', id: 'eu/a' }])(
      'nothing of what the erasure %j has removed',
      async (record) => {
        for (const client of [metad, metad.in('other')]) {
          await client.command('PutGpuPool', { ...pool, size: 1 });
          await client.command('DeleteGpuPool', pool);
        }
        await memory.erase({ namespace: 'prod', ...record });
        await metad.command('PutGpuPool', { ...pool, size: 2 });
        expect(await historyIn(metad)).toMatchObject([{ record: { data: { size: 2 } } }]);
        expect(await historyIn(metad.in('other'))).toHaveLength(2);
      },
    );

    it('one row for the versions before the horizon', async () => {
      for (const size of [1, 2]) await metad.command('PutGpuPool', { ...pool, size });
      await memory.trim();
      await metad.command('DeleteGpuPool', pool);
      expect(await historyIn(metad)).toMatchObject([
        { type: 'HistoryBegins', data: {}, record: { data: { size: 2 } } },
        { type: 'GpuPoolDeleted', record: null },
      ]);
      await memory.trim();
      expect(await historyIn(metad)).toEqual([]);
    });

    it('the default of a field that was added later', async () => {
      const job = { kind: 'job', about: 'A job', key: ['name'] };
      await memory.applyKind(job);
      await metad.command('PutJob', { name: 'a' });
      await memory.applyKind({ ...job, fields: { tries: { type: 'integer', default: 3 } } });
      const { items } = await metad.query('GetHistory', { kind: 'job', id: 'a' });
      expect(items[0].record.data).toEqual({ name: 'a', tries: 3 });
    });
  });

  it('decides by the rules of the service', async () => {
    const { version } = await metad.command('AssignResource', { ...resource, node: 'n1' });
    await metad.command('AssignResource', { ...resource, node: 'n2' }, { expect: { version } });
    const late = metad.command(
      'AssignResource',
      { ...resource, node: 'n3' },
      { expect: { version } },
    );
    await expect(late).rejects.toMatchObject({
      code: 'VERSION_CONFLICT',
      details: { record: { data: { node: 'n2' } } },
    });
    const commandId = '0199d3a0-0000-7000-8000-000000000001';
    const place = { tenantId: 'acme', cell: 'eu' };
    await metad.command('PlaceTenant', place, { commandId });
    expect(await metad.command('PlaceTenant', place, { commandId })).toMatchObject({
      outcome: 'duplicate',
    });
    await expect(metad.command('EvictTenant', { tenantId: 'acme' })).rejects.toMatchObject({
      code: 'RULE_VIOLATED',
    });
  });

  it('expires leases by its own clock, and increases fencing tokens', async () => {
    await metad.command('AssignResource', { ...resource, node: 'n1' });
    const claim = (owner: string) =>
      metad.command('ClaimOwnership', { ...resource, owner, ttlMs: 30_000 });
    const { fence = 0 } = await claim('worker-1');
    await memory.advance(29_000);
    await expect(claim('worker-2')).rejects.toMatchObject({ code: 'ALREADY_OWNED' });
    await memory.advance(1_000);
    expect((await metad.query('GetResource', resource)).item.owner).toBeUndefined();
    expect((await claim('worker-2')).fence).toBeGreaterThan(fence);
  });

  it('deduplicates commands for one day of its own clock', async () => {
    await metad.command('PlaceTenant', { tenantId: 'a', cell: 'eu' });
    await memory.advance(48 * 3_600_000);
    expect(await metad.command('PlaceTenant', { tenantId: 'b', cell: 'eu' })).toMatchObject({
      outcome: 'applied',
    });
  });

  it('lists in pages, by every filter', async () => {
    for (const node of ['a', 'b', 'a', 'b', 'a'].map((name, at) => ({ name, at }))) {
      const data = { tenantId: `t${node.at}`, resourceId: 'r', node: node.name };
      await metad.command('AssignResource', { ...data, labels: { zone: node.name } });
    }
    const found: string[] = [];
    const filter = { node: 'a', label: 'zone=a' };
    for await (const { id } of metad.each('ListResources', filter, { limit: 2 })) found.push(id);
    expect(found).toEqual(['t0/r', 't2/r', 't4/r']);
    const { items } = await metad.query('CountBy', { kind: 'resource', field: 'node' });
    expect(items).toEqual([
      { namespace: 'prod', value: 'a', count: 3 },
      { namespace: 'prod', value: 'b', count: 2 },
    ]);
  });

  it("gives each event its command's reason, if there is one", async () => {
    const { position } = await metad.command('PlaceTenant', { tenantId: 'b', cell: 'ap' });
    const meta = { reason: 'ticket 7' };
    await metad.command('PlaceTenant', { tenantId: 'b', cell: 'eu' }, { meta });
    await metad.command('PlaceTenant', { tenantId: 'b', cell: 'us' });
    const changes: object[] = [];
    for await (const change of metad.watch({ kind: 'tenant', id: 'b' }, { from: position })) {
      if (changes.push(change) === 2) break;
    }
    expect(changes[0]).toMatchObject(meta);
    expect(changes[1]).not.toHaveProperty('reason');
  });

  it('sends changes to watches from a position, with a batch as one entry', async () => {
    const { position } = await metad.command('AssignResource', { ...resource, node: 'n1' });
    const step = (resourceId: string) => ({
      command: 'AssignResource',
      data: { tenantId: 'acme', resourceId, node: 'n1' },
    });
    await metad.batch([step('db-2'), step('db-3')]);
    const seen: string[] = [];
    for await (const message of metad.watch({ node: 'n1' }, { from: position })) {
      seen.push((message as ChangeMessage).id);
      if (seen.length === 2) await metad.command('ReleaseResource', resource);
      if (seen.length === 3) break;
    }
    expect(seen).toEqual(['acme/db-2', 'acme/db-3', 'acme/db-1']);
  });

  it('supports a cache, which drops a record when its TTL expires', async () => {
    const cache = metad.cache('instance');
    await cache.ready();
    const instance = { service: 'api', instanceId: 'i', address: '10.0.0.1', port: 80 };
    await metad.command('RegisterInstance', { ...instance, ttlMs: 10_000 });
    await metad.query('GetInstance', { service: 'api', instanceId: 'i' });
    expect(cache.size).toBe(1);
    await memory.advance(10_000);
    expect(cache.size).toBe(0);
    await cache.close();
  });

  it('has the kinds that it is given, typed', async () => {
    const a100 = { region: 'eu', pool: 'a100' };
    await metad.command('PutGpuPool', { ...a100, size: 8 });
    const { item } = await metad.query('GetGpuPool', a100);
    const size: number = item.data.size;
    expect(size).toBe(8);
  });

  it('refuses batches that would cross partitions, as a cluster does', async () => {
    const commands = Array.from({ length: 8 }, (_, at) => ({
      command: 'PlaceTenant',
      data: { tenantId: `t${at}`, cell: 'x' },
    }));
    await expect(metad.batch(commands)).rejects.toMatchObject({ code: 'CROSS_PARTITION' });
  });

  it('names the queries that it does not support', async () => {
    await expect(
      metad.query('ChangedSince', { since: '2026-01-01T00:00:00Z' }),
    ).rejects.toMatchObject({
      code: 'UNKNOWN_QUERY',
      message: 'MemoryMetad does not answer ChangedSince; a real node does',
    });
  });
});

describe('a batch over two tenants that share a partition', () => {
  const commands = ['a', 'b'].map((tenantId) => ({
    command: 'PlaceTenant',
    data: { tenantId, cell: 'eu' },
  }));

  it('succeeds with strictBatches: false and a warning, which the client reports once', async () => {
    const single = new MemoryMetad({ partitions: 1, gathered: 'none', strictBatches: false });
    const reported: unknown[] = [];
    const client = await single.client({
      namespace: 'prod',
      onWarning: (one) => reported.push(one),
    });
    const warnings = [{ code: 'BATCH_SPANS_PARTITION_KEYS' }];
    expect(await client.batch(commands, { dryRun: true })).toMatchObject({ warnings });
    expect(await client.newSession().batch(commands)).toMatchObject({
      outcome: 'applied',
      warnings,
    });
    expect(reported).toMatchObject(warnings);
    await single.close();
  });

  it('succeeds without a warning in a gathered namespace with strictBatches: false', async () => {
    const gathered = new MemoryMetad({ strictBatches: false });
    const reply = await (await gathered.client('prod')).batch(commands);
    expect(reply).toMatchObject({ outcome: 'applied' });
    expect(reply).not.toHaveProperty('warnings');
    await gathered.close();
  });

  it.each(['none', '*'])('is rejected by default (gathered: %s)', async (gathered) => {
    const single = new MemoryMetad({ partitions: 1, gathered });
    const client = await single.client('prod');
    await expect(client.batch(commands)).rejects.toMatchObject({ code: 'CROSS_PARTITION' });
    expect(await client.find('GetTenant', { tenantId: 'a' })).toBeNull();
    expect(await client.batch(commands.slice(1))).toMatchObject({ outcome: 'applied' });
    await single.close();
  });
});

describe('a filtered cache', () => {
  const register = (instanceId: string, fields: object) => {
    const instance = { service: 'api', instanceId, address: 'h', port: 80, ttlMs: 60_000 };
    return metad.command('RegisterInstance', { ...instance, ...fields });
  };

  it.each([
    [{ tag: 'v2' }, { tags: ['v2', 'x'] }, { tags: ['x'] }],
    [{ metadata: 'a=b' }, { metadata: { a: 'b' } }, { metadata: { a: 'c' } }],
    [{ port: '81' }, { port: 81 }, { port: 82 }],
    [{ port: { gt: 80, lte: 90 } }, { port: 90 }, { port: 91 }],
    [{ selector: 'a notin (c)' }, {}, { metadata: { a: 'c' } }],
  ])('with %j keeps exactly the matching records', async (filter, inside, outside) => {
    await register('stays', inside);
    await register('leaves', inside);
    await register('enters', outside);
    const cache = metad.cache('instance', { filter });
    await cache.ready();
    await register('stays', { ...inside, address: 'other' });
    await register('leaves', outside);
    await register('enters', inside);
    await memory.advance(0);
    expect([...cache.all()].map(({ id }) => id).sort()).toEqual(['api/enters', 'api/stays']);
  });
});
