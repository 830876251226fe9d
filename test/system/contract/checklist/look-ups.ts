import { randomUUID } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import xxhash from 'xxhash-wasm';
import type { Bench } from './bench.js';
import { CONSISTENCIES } from './contract-names.js';
import { SAMPLE } from './sample.js';
import { replyOf, type Fields } from './wire.js';

const [, tenant] = SAMPLE.tenants;
const resource = { tenantId: 't-1', resourceId: 'r.1' };
const time = expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);

export function lookUpsChapter(bench: () => Bench): void {
  const item = async (query: string, params: Fields, more: Fields = {}): Promise<unknown> => {
    const { wire, written: position } = bench();
    const request = { params, position, ...more };
    return replyOf(await wire.query(query, request))['item'];
  };

  describe('lookups', () => {
    it('find each kind of record by its key', async () => {
      const standing = { version: expect.any(Number), createdAt: time, updatedAt: time };
      const { namespace, ...data } = tenant as Fields;
      expect(await item('GetTenant', { tenantId: 't-1' })).toEqual({
        kind: 'tenant',
        namespace,
        id: 't-1',
        data,
        ...standing,
      });
      expect(await item('GetResource', resource)).toMatchObject({
        id: 't-1/r.1',
        owner: 'me',
        fence: expect.any(Number),
        ownedUntil: time,
        data: resource,
      });
      expect(await item('GetShardMap', { map: 'ranged' })).toMatchObject({
        kind: 'shard-map',
        data: {
          map: 'ranged',
          keyspace: 'range',
          shards: [{ shardId: 'low' }, { shardId: 'top' }],
        },
      });
      expect(await item('GetRoutingTable', { table: 'web' })).toMatchObject({
        kind: 'routing-table',
        data: { routes: expect.arrayContaining([expect.objectContaining({ routeId: 'beta' })]) },
      });
    });

    it('resolve a key of a range map by its UTF-8 bytes, with an exclusive range end', async () => {
      const shardOf = (key: string) => item('ResolveShard', { map: 'ranged', key });
      expect(await shardOf('')).toMatchObject({ shardId: 'low', node: 'node-a' });
      expect(await shardOf('lzzz')).toMatchObject({ shardId: 'low' });
      expect(await shardOf('m')).toMatchObject({ shardId: 'top', node: 'node-c' });
      expect(await shardOf('中')).toMatchObject({ shardId: 'top' });
    });

    it('resolve a key of a hash map by the upper half of its xxHash64', async () => {
      const { h64 } = await xxhash();
      const seen = new Set<string>();
      for (const key of ['user-1', 'user-2', 'user-3', 'user-4', 'é中', '']) {
        const upper = Number(h64(key, 0n) >> 32n);
        const shardId = upper < 2 ** 31 ? 's0' : 's1';
        expect(await item('ResolveShard', { map: 'hashed', key })).toMatchObject({ shardId });
        seen.add(shardId);
      }
      expect(seen.size).toBe(2);
    });

    it.each([
      [{}, 'all'],
      [{ host: 'a.example', path: '/api/users' }, 'api'],
      [{ host: 'A.example', path: '/apix' }, 'all'],
      [{ host: 'a.example', path: '/x', headers: { 'X-Beta': 'yes' } }, 'beta'],
      [{ host: 'a.example', headers: { 'x-beta': 'no' } }, 'all'],
    ])('resolve the request %j to route %s', async (request, routeId) => {
      expect(await item('ResolveRoute', { table: 'web', ...request })).toMatchObject({ routeId });
    });

    it('return the outcome of an earlier command', async () => {
      const { wire } = bench();
      const commandId = randomUUID();
      const data = { tenantId: 't-1', resourceId: 'outcome', node: 'x' };
      const reply = await wire.done('AssignResource', data, { commandId });
      const key = 'tenants/t-1/resources/outcome';
      const params = { commandId, key };
      for (const consistency of CONSISTENCIES) {
        const { position } = reply;
        const more = { consistency, position, maxLagMs: 60_000 };
        expect(await item('GetCommandOutcome', params, more)).toMatchObject({
          outcome: 'applied',
          version: reply['version'],
        });
      }
      const never = { commandId: randomUUID(), key };
      const { error } = await wire.query('GetCommandOutcome', { params: never });
      expect(error?.code).toBe('NOT_FOUND');
    });

    it('reject the namespace _all', async () => {
      const { wire } = bench();
      const { error } = await wire.query('GetTenant', { params: { tenantId: 't-1' } }, '_all');
      expect(error).toMatchObject({ code: 'INVALID_ARGUMENT' });
    });
  });

  describe('history', () => {
    it('returns versions by time or position range, and the state of a record at a past time', async () => {
      const { wire } = bench();
      const id = { tenantId: 't-0', resourceId: 'aged' };
      const meta = { actor: 'suite', reason: 'ages', correlationId: 'c1', causationId: 'c0' };
      const [positions, versions]: [string[], unknown[]] = [[], []];
      for (const node of ['one', 'two', 'three']) {
        const reply = await wire.done('AssignResource', { ...id, node }, { meta });
        positions.push(String(reply['position']));
        versions.push(reply['version']);
      }
      const position = positions.at(-1) ?? '';
      const history = (more: Fields) =>
        wire.list('GetHistory', { kind: 'resource', id: 't-0/aged', ...more }, 'prod', {
          position,
        });
      const all = await history({});
      const nodes = (items: readonly Fields[]) =>
        items.map(({ record }) => (record as { data: Fields }).data['node']);
      expect(nodes(all)).toEqual(['one', 'two', 'three']);
      expect(nodes(await history({ newestFirst: true }))).toEqual(['three', 'two', 'one']);
      expect(all[0]).toMatchObject({ actor: 'suite', reason: 'ages', type: 'ResourceAssigned' });
      const times = all.map(({ validFrom }) => String(validFrom));
      expect(nodes(await history({ from: positions[1] }))).toEqual(['two', 'three']);
      expect(nodes(await history({ to: positions[1] }))).toEqual(['one', 'two']);
      expect(nodes(await history({ from: times[0], to: times[2] }))).toHaveLength(3);
      expect(nodes(await history({ from: '2001-01-01T00:00:00Z', to: positions[0] }))).toEqual([
        'one',
      ]);
      const since = { since: '2001-01-01T00:00:00Z' };
      const one = { kind: 'resource', id: 't-0/aged', actor: 'suite' };
      const changed = expect.objectContaining({
        id: 't-0/aged',
        before: null,
        now: expect.objectContaining({ version: versions[2] }),
      });
      for (const which of [one, {}]) {
        const found = await wire.list('ChangedSince', { ...since, ...which }, 'prod', { position });
        expect(found).toContainEqual(changed);
        const batches = await wire.list('BatchesSince', { ...since, ...which }, 'prod', {
          position,
        });
        expect(JSON.stringify(batches)).not.toContain(one.id);
      }
      const asOf = (at: string | undefined, more: Fields) =>
        item('GetAsOf', { kind: 'resource', id: 't-0/aged', at }, { position, ...more });
      for (const consistency of CONSISTENCIES) {
        const more = { consistency, maxLagMs: 60_000 };
        expect(await asOf(positions[1], more)).toMatchObject({
          version: versions[1],
          data: { node: 'two' },
        });
      }
      expect(await asOf(times[2], {})).toMatchObject({ version: versions[2] });
      const never = { kind: 'resource', id: 't-0/aged', at: '2001-01-01T00:00:00Z' };
      const { error } = await wire.query('GetAsOf', { params: never, position });
      expect(error?.code).toBe('NOT_FOUND');
    });
  });

  describe('consistency', () => {
    it.each(CONSISTENCIES)(
      '%s sees what was acknowledged before, in memory and in SQL',
      async (consistency) => {
        const { wire } = bench();
        const resourceId = `fresh-${consistency}`;
        const data = { tenantId: 'fresh', resourceId, node: 'node-f' };
        const { position } = await wire.done('AssignResource', data);
        // Only a linearizable read sees the write without being given its position.
        const where = consistency === 'linearizable' ? {} : { position };
        const request = { ...where, consistency, maxLagMs: 60_000 };
        const one = { tenantId: 'fresh', resourceId };
        const found = replyOf(await wire.query('GetResource', { params: one, ...request }));
        expect(found['item']).toMatchObject({ data: { node: 'node-f' } });
        const params = { tenantId: 'fresh' };
        const listed = replyOf(await wire.query('ListResources', { params, ...request }));
        const ids = (listed['items'] as Fields[]).map(({ id }) => id);
        expect(ids).toContain(`fresh/${resourceId}`);
      },
    );

    it('returns a position that later queries can require', async () => {
      const { wire } = bench();
      const params = { tenantId: 't-1' };
      const first = replyOf(await wire.query('GetTenant', { params, consistency: 'linearizable' }));
      const { position } = first;
      expect(replyOf(await wire.query('GetTenant', { params, position }))['item']).toBeDefined();
      const listed = replyOf(await wire.query('ListTenants', { params: {}, position }));
      expect(String(listed['position']).split(',')).toHaveLength(4);
    });

    it('rejects a read whose position or lag bound cannot be met', async () => {
      const { wire, written } = bench();
      const [first = ''] = written.split(',');
      const ahead = first.replace(/\d+$/, '999999999');
      const params = { tenantId: 't-1' };
      const name = Number(first.split('.')[2]);
      const unreached = { params: {}, position: ahead };
      const list = await wire.askOnce('query.prod.ListTenants', unreached);
      expect(list.error).toMatchObject({
        code: 'POSITION_NOT_REACHED',
        details: { partition: name, index: 999_999_999 },
      });
      const bounded = { params, consistency: 'bounded', maxLagMs: 0 };
      const { error, reply } = await wire.askOnce('query.prod.GetTenant', bounded);
      // A leader that has just confirmed its leadership has no lag, so it may answer.
      if (error === null) expect(reply['lagMs']).toBe(0);
      else expect(error.code).toBe('POSITION_NOT_REACHED');
      const other = written.replace(/m1\.[^.]+/, 'm1.zzzz');
      const stranger = await wire.query('GetTenant', { params, position: other });
      const available = expect.stringMatching(/^m1\.\w+\.\d\.0$/);
      expect(stranger.error).toMatchObject({ code: 'INCARNATION_CHANGED', details: { available } });
    });
  });
}
