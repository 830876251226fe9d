import { jest } from '@jest/globals';
import { MetadClient } from '../metad-client.js';
import { MemoryMetad } from './memory-metad.js';

const key = { group: 'nightly', name: 'lock' };
let metad: MemoryMetad;
let client: Awaited<ReturnType<MemoryMetad['client']>>;

const acquire = (owner: string, fence?: number | null, ttlMs = 1_000) =>
  client.command('_AcquireLock', { ...key, owner, ttlMs }, fence ? { expect: { fence } } : {});
const heldLocks = async () => (await client.query('_ListLocks', {})).items;

beforeEach(async () => {
  metad = new MemoryMetad({ gathered: 'none' });
  client = await metad.client('acme');
});
afterEach(() => metad.close());

describe('the _lock kind', () => {
  it('gives a lock to one owner at a time, with rising fences', async () => {
    const first = await acquire('one');
    await expect(acquire('two')).rejects.toMatchObject({ code: 'ALREADY_OWNED' });
    await expect(client.command('_ReleaseLock', { ...key, owner: 'two' })).rejects.toMatchObject({
      code: 'RULE_VIOLATED',
    });
    expect((await client.query('_GetLock', key)).item).toMatchObject({
      owner: 'one',
      fence: first.fence,
    });

    await client.command('_ReleaseLock', { ...key, owner: 'one' });
    expect(await heldLocks()).toEqual([]);
    const second = await acquire('two');
    await metad.advance(1_000);
    expect(await heldLocks()).toEqual([]);
    const third = await acquire('one');

    expect(second.fence).toBeGreaterThan(first.fence);
    expect(third.fence).toBeGreaterThan(second.fence);
  });

  it('renews a held lock, and rejects the renewal of an expired lock', async () => {
    const { fence } = await acquire('one');
    await metad.advance(900);
    expect(await acquire('one', fence)).toMatchObject({ fence, events: [] });
    await metad.advance(900);
    expect(await acquire('one', fence, 2_000)).toMatchObject({ fence });
    await metad.advance(1_900);
    expect(await heldLocks()).toHaveLength(1);

    await metad.advance(100);
    await expect(acquire('one', fence)).rejects.toMatchObject({ code: 'PRECONDITION_FAILED' });
    expect(await heldLocks()).toEqual([]);
  });

  it.each([undefined, null, 99])('rejects a ttlMs of %s', async (ttlMs) => {
    const data = { ...key, owner: 'one', ttlMs } as never;
    await expect(client.command('_AcquireLock', data)).rejects.toThrow('data.ttlMs');
  });

  it('sends locks only to watches that name the kind', async () => {
    await acquire('one');
    await client.command('PlaceTenant', { tenantId: 'a', cell: 'eu-1' });
    const kindsInSnapshot = async (filter: Record<string, string>) => {
      const kinds: string[] = [];
      for await (const message of client.watch(filter, { from: 'snapshot' })) {
        if (message.event !== 'snapshot') break;
        kinds.push(message.record.kind);
      }
      return kinds;
    };
    expect(await kindsInSnapshot({})).toEqual(['tenant']);
    expect(await kindsInSnapshot({ kind: '_lock', group: 'nightly' })).toEqual(['_lock']);
  });
});

describe('MemoryMetad.advance', () => {
  it('lets a client renew its lock, while a lock without renewals expires', async () => {
    const { fence } = await acquire('crashed');
    const waiting = client.lock('nightly', { ttlMs: 3_000 });
    await metad.advance(1_000);
    const lock = await waiting;
    expect(lock.fence).toBeGreaterThan(fence);

    await metad.advance(600_000);
    expect(lock.signal.aborted).toBe(false);
    expect(await heldLocks()).toMatchObject([{ fence: lock.fence }]);
  });

  it('passes a week beside a reconciler with a few renewals, and with its calls on time', async () => {
    const weekMs = 7 * 86_400_000;
    const { connection, clock } = metad.wire;
    const [publish, after] = [jest.spyOn(connection, 'publish'), jest.spyOn(clock, 'after')];
    const own = await MetadClient.over(connection, { namespace: 'acme', clock });
    const startedAt = clock.now();
    const expiries = [];
    const map = (instance) => (instance ? [] : (expiries.push(clock.now() - startedAt), []));
    const reconcile = jest.fn();
    await client.command('PlaceTenant', { tenantId: 'a', cell: 'eu-1' });
    await client.command('RegisterInstance', {
      service: 's',
      instanceId: 'i',
      address: 'h',
      port: 1,
      ttlMs: 86_400_000,
    });
    const options = { name: 'nightly', resyncMs: 3_600_000, watches: [{ kind: 'instance', map }] };
    await own.reconcile('tenant', options, { reconcile }).idle();
    const leader = await client.leader('nightly');

    await metad.advance(weekMs);
    expect([await client.leader('nightly'), expiries]).toEqual([leader, [86_400_000]]);
    expect(reconcile.mock.calls.length).toBeGreaterThanOrEqual(7 * 24);
    expect(publish.mock.calls.length).toBeLessThan(50);
    expect(after.mock.calls.length).toBeLessThan(reconcile.mock.calls.length + 100);

    // The lease has its ordinary time to live again.
    connection.cut();
    await metad.advance(15_000);
    expect(await client.leader('nightly')).toBeNull();
    await Promise.all([own.close(), metad.advance(10_000)]);
  });

  it('makes a holder notice that its lock is gone', async () => {
    const lock = await client.lock('nightly', { ttlMs: 3_000 });
    await client.command('_ReleaseLock', { ...key, owner: lock.owner });
    await metad.advance(1_000);
    expect(lock.signal.aborted).toBe(true);
  });
});
