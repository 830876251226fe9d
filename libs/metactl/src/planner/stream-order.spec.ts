import { beforeAll, describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import { PathLayouts, pathsOf } from './line-paths.js';
import { StreamOrder } from './stream-order.js';

/** Applied kinds for the test: slots belong to pools, which belong to tenants. */
const APPLIED: Readonly<Record<string, object>> = {
  pool: {
    kind: 'pool',
    commands: { DeletePool: 'delete' },
    key: ['pool', 'tenant'],
    parent: { kind: 'tenant', by: ['tenant'] },
  },
  slot: {
    kind: 'slot',
    commands: { PutSlot: 'put' },
    key: ['tenant', 'name', 'slot'],
    parent: { kind: 'pool', by: ['name', 'tenant'] },
  },
};
const asked: string[] = [];
let listings = 0;
const kinds = new KindDeclarationResolver(async (verb, { kind }: { readonly kind?: string }) => {
  if (verb === 'list') {
    listings += 1;
    return { items: [] };
  }
  asked.push(kind ?? '');
  const declaration = APPLIED[kind ?? ''];
  if (declaration === undefined) throw new MetadError('NOT_FOUND', `no kind ${kind}`);
  return { declaration };
});
async function path(command: string, data: Record<string, unknown>): Promise<readonly string[]> {
  const content = { namespace: 'prod', command, data };
  return pathsOf(content, await new PathLayouts(kinds).load(content))[0];
}

let db1, db2, acme, other, anything;
beforeAll(async () => {
  db1 = await path('AssignResource', { tenantId: 'acme', resourceId: 'db-1' });
  db2 = await path('AssignResource', { tenantId: 'acme', resourceId: 'db-2' });
  acme = await path('EvictTenant', { tenantId: 'acme' });
  other = await path('PlaceTenant', { tenantId: 'acme2' });
  anything = await path('SomethingNew', { name: 'x' });
});

describe('the ordering of import lines', () => {
  it('reorders commands for different records, but never for the same record', () => {
    const order = new StreamOrder();
    order.begin(db1);
    expect([db1, db2, other].map((each) => order.admits(each))).toEqual([false, true, true]);
    order.end(db1);
    expect(order.admits(db1)).toBe(true);
  });

  it('orders the commands of a tenant with those of its resources', () => {
    const order = new StreamOrder();
    order.begin(db1);
    expect(order.admits(acme)).toBe(false);
    order.end(db1);
    order.begin(acme);
    expect([db1, db2, other].map((each) => order.admits(each))).toEqual([false, false, true]);
  });

  it('makes an unknown command wait for its whole namespace', () => {
    const order = new StreamOrder();
    order.begin(db1);
    expect(order.admits(anything)).toBe(false);
    order.end(db1);
    order.begin(anything);
    expect([db1, other].map((each) => order.admits(each))).toEqual([false, false]);
    expect(order.admits(['staging', 'tenant', 'acme'])).toBe(true);
  });

  it('treats service instances separately, and each map or table as one record', async () => {
    const of = async (command: string, data: Record<string, unknown>): Promise<string> =>
      (await path(command, data)).join('/');
    const member = { service: 's', instanceId: 'i' };
    expect(await of('DeregisterInstance', member)).toBe('prod/instance/s/i');
    expect(await of('RenewInstances', { service: 's', instanceIds: ['i'] })).toBe(
      'prod/instance/s',
    );
    expect(await of('MoveShard', { map: 'm', shardId: '1' })).toBe('prod/shard-map/m');
    expect(await of('PutRoute', { table: 't', routeId: 'r' })).toBe('prod/routing-table/t');
    expect(asked).toEqual([]);
  });

  it('places an applied kind under its parents, and fetches each kind once', async () => {
    const slot = { tenant: 'acme', name: 'a100', slot: '7' };
    expect(await path('PutSlot', slot)).toEqual(['prod', 'tenant', 'acme', 'a100', '7']);
    const pool = await path('DeletePool', { pool: 'a100', tenant: 'acme' });
    expect(pool).toEqual(['prod', 'tenant', 'acme', 'a100']);
    await path('PutSlot', slot);
    expect(asked).toEqual(['slot', 'pool']);
    expect([await path('PutUnicorn', slot), await path('PutUnicorn', slot)]).toEqual([
      ['prod'],
      ['prod'],
    ]);
    expect(asked).toEqual(['slot', 'pool', 'unicorn']);
    // One listing serves every unknown name, each of which might be a declared command.
    expect(listings).toBe(1);
  });
});
