import { beforeEach, expect, it, jest } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { validateCommand } from '@metad/kinds/rules';
import { ChangingSites, text } from '../fixtures/changing-constraints.js';

const unique = { uniqueInNamespace: ['domain'] };
let sites: ChangingSites;
const claims = () => sites.recordsOf('_unique');

beforeEach(() => void (sites = new ChangingSites()));

it('adds and drops a constraint in several namespaces without changing a record', async () => {
  sites.declare({});
  const many = Object.fromEntries(Array.from({ length: 100 }, (_, n) => [`s${n}`, `d${n}`]));
  for (const namespace of ['prod', 'staging']) await sites.put(many, 'domain', namespace);
  const before = sites.recordsOf('site');
  sites.declare(unique);
  expect(await sites.runJob()).toBeNull();
  expect(await sites.change(unique)).toEqual([]);
  expect(claims()).toHaveLength(200);
  expect(await sites.put({ other: 'd99' })).toBe('unique');
  await sites.change({});
  expect([claims(), sites.recordsOf('site')]).toEqual([[], before]);
  expect(await sites.put({ other: 'd99' })).toBe(true);
});

it('names the duplicates, and leaves neither claims nor rewritten records', async () => {
  sites.declare({});
  await sites.put({ a: 'x', b: 'x', c: 'y', d: 'y', e: 'z' });
  const fields = { domain: text, host: text, tier: { type: 'integer', default: 1 } };
  sites.declare({ fields });
  const before = sites.recordsOf('site');
  const reason = 'another site in the namespace has the same domain';
  expect(await sites.change({ fields, ...unique })).toEqual(
    ['b', 'd'].map((id) => ({ namespace: 'prod', id, reason })),
  );
  expect([claims(), sites.recordsOf('site')]).toEqual([[], before]);
});

it('rejects the change if a write takes the value of a record that was not visited yet', async () => {
  sites.declare({});
  await sites.put({ a: 'x' });
  sites.declare(unique);
  expect([await sites.put({ b: 'x' }), await sites.put({ c: 'x' })]).toEqual([true, 'unique']);
  expect(await sites.change(unique)).toMatchObject([{ id: 'a' }]);
});

it('rejects the change if the claims exceed a quota', async () => {
  sites.declare({});
  await sites.put({ a: 'x' });
  jest
    .spyOn(sites.driver.partLeader, 'prepare')
    .mockRejectedValueOnce(new MetadError('QUOTA_EXCEEDED', 'full'));
  expect(await sites.change(unique)).toMatchObject([
    { reason: 'its unique values cannot be stored: full' },
  ]);
});

it('moves a constraint from a dropped field to its partner', async () => {
  sites.declare({ fields: { domain: text }, ...unique });
  await sites.put({ a: 'x', b: 'y' });
  const pair = { domain: { ...text, from: 'self.host' }, host: { ...text, from: 'self.domain' } };
  expect(await sites.change({ fields: pair, ...unique })).toEqual([]);
  sites.declare({ fields: { host: text }, dropped: ['domain'], uniqueInNamespace: ['host'] });
  for (const value of ['during-check', 'during-last-step']) {
    expect(await sites.put({ c: 'x' }, 'host')).toBe('unique');
    expect(await sites.put({ [value]: value }, 'host')).toBe(true);
    await sites.finishStep();
  }
  expect(sites.kind.next).toBeUndefined();
  expect(claims()).toHaveLength(4);
  expect(await sites.put({ c: 'during-check' }, 'host')).toBe('unique');
});

it('honours, swaps and releases the claims of level 4', async () => {
  sites.useLevel(4);
  sites.declare(unique);
  await sites.put({ a: 'x', b: 'y', c: 'z' });
  sites.useLevel(5);
  expect(await sites.put({ d: 'x' })).toBe('unique');
  expect(await sites.put({ a: 'y', b: 'x' })).toBe(true);
  expect(claims().filter(({ value }) => 'holder' in value)).toHaveLength(2);
  await sites.change({});
  expect(claims()).toEqual([]);
});

it('does not count swapped values against uniqueValuesMax', async () => {
  sites.declare({ uniqueInNamespace: ['domain', ['domain', 'domain']] });
  const shifted = (by) =>
    Object.fromEntries(Array.from({ length: 100 }, (_, n) => [`s${n}`, `d${(n + by) % 100}`]));
  expect([await sites.put(shifted(0)), await sites.put(shifted(1))]).toEqual([true, true]);
});

it.each([{ ttl: 'optional' }, { fields: { domain: { type: 'text', default: 'x' } } }])(
  'needs a kind without records if the other declaration has %j',
  async (other) => {
    sites.declare(other);
    expect(await sites.change(unique)).toEqual([]);
    await sites.put({ a: 'x' });
    expect(await sites.change(other)).toMatchObject([
      { reason: expect.stringContaining('has no records') },
    ]);
  },
);

it('does not accept _SyncClaims from a client', () => {
  sites.declare(unique);
  const request = { commandId: sites.log.freshId(), data: { kind: 'site', ids: ['a'] } };
  expect(() =>
    validateCommand(sites.log.machine.kinds.registry, 'prod', '_SyncClaims', request, () => 1),
  ).toThrow(expect.objectContaining({ code: 'UNKNOWN_COMMAND' }));
});
