import { beforeAll, describe, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import { DrivenPartitions } from '../fixtures/driven-partitions.js';

const about = 'A kind';
const optional = (type, more = {}) => ({ type, optional: true, ...more });
const resultOf = ({ accepted, changed, rejection }) =>
  accepted ? (changed ? 'applied' : 'noop') : rejection.rule;

beforeAll(loadKeyHashFunction);

describe.each([
  ['spread', false],
  ['gathered', true],
])('in a %s namespace', (_, isGathered) => {
  function start(kinds, level = 11) {
    const cluster = new DrivenPartitions(isGathered, level);
    cluster.declare(...kinds);
    return {
      cluster,
      send: async (command, data, envelope) =>
        resultOf(await cluster.send(command, data, envelope)),
      /** Returns the reasons for which the change is refused. */
      async change(written) {
        cluster.declare(written);
        while (await cluster.finishStep(written.kind));
        return cluster.kinds.find(written.kind).refused?.records.map(({ reason }) => reason) ?? [];
      },
    };
  }

  describe('a field with moves', () => {
    const state = optional('enum', { values: ['new', 'old'], moves: { new: ['old'] } });
    const fields = { state, part: optional('object', { fields: { state } }) };
    const job = { kind: 'job', about, key: ['name'], fields };

    it.each([
      [10, 'applied'],
      [11, 'moves'],
    ])('answers its removal at level %i with %s', async (level, result) => {
      const { send } = start([job], level);
      for (const [name, data] of Object.entries({
        a: { state: 'old' },
        b: { part: { state: 'old' } },
      })) {
        await send('PutJob', { name });
        expect(await send('PutJob', { name, ...data })).toBe('applied');
        expect(await send('PutJob', { name })).toBe(result);
      }
    });
  });

  describe('an expiring record', () => {
    const fields = { tier: optional('text'), password: optional('text', { secret: true }) };
    const job = { kind: 'job', about, key: ['name'], ttl: 'required', fields };
    const sealed = (key) => `sealed:0000000${key}:${'a'.repeat(22)}`;

    it.each([1, 9])('keeps its expiry in a rewrite of %i records', async (count) => {
      const { cluster, send, change } = start([job]);
      for (let at = 0; at < count; at += 1) await send('PutJob', { name: `j${at}`, ttlMs: 5_000 });
      await cluster.advance(4_000);
      await change({ ...job, fields: { ...fields, tier: { type: 'text', default: 'free' } } });
      expect(cluster.find('job', 'j0').updatedAt).toBe(cluster.now);
      await cluster.advance(1_000);
      expect(cluster.changes.filter(({ after }) => after === null)).toHaveLength(count);
    });

    it('keeps its expiry in a resealing', async () => {
      const { cluster, send } = start([job]);
      await send('PutJob', { name: 'a', ttlMs: 5_000, password: sealed(1) });
      await cluster.advance(4_000);
      const resealing = { commandId: '6d657461-6401-8000-8000-000000000000' };
      expect(await send('PatchJob', { name: 'a', password: sealed(2) }, resealing)).toBe('applied');
      await cluster.advance(1_000);
      expect(cluster.find('job', 'a')).toBeUndefined();
    });
  });

  describe('a computed field', () => {
    const cart = (count = {}, options = {}, more = {}) => ({
      kind: 'cart',
      about,
      key: ['name'],
      reconciled: true,
      fields: {
        items: { type: 'list' },
        count: { type: 'integer', min: 0, from: 'size(self.items)', ...count },
        ...more,
      },
      ...options,
    });
    const doubled = { from: 'size(self.items) * 2' };
    const name = 'a';

    it('takes only its stored or its computed value', async () => {
      const { cluster, send } = start([cart({ max: 2 })]);
      const put = (items, count) => send('PutCart', { name, items: [...items], count });
      expect(await put('xyz', 0)).toBe('computed-field');
      expect(await put('x', 1)).toBe('applied');
      expect(await put('xy', 1)).toBe('applied');
      expect(await put('xy', 1)).toBe('computed-field');
      expect(await send('PatchCart', { name, count: 0 })).toBe('computed-field');
      expect(cluster.find('cart', name).value.count).toBe(2);
    });

    it('keeps an override of level 10 until an input or the expression changes', async () => {
      const { cluster, send, change } = start([cart({}, {}, { note: optional('text') })], 10);
      for (const one of 'abc') await send('PutCart', { name: one, count: 7 });
      cluster.raiseLevel(11);
      const counts = () => [...'abc'].map((one) => cluster.find('cart', one).value.count);
      await send('PutCart', { name: 'a', note: 'x', count: 7 });
      await send('PatchCart', { name: 'b', items: ['x'] });
      await change(cart({}, {}, { note: { type: 'text', default: 'none' } }));
      expect(counts()).toEqual([7, 1, 7]);
      await change(cart(doubled, {}, { note: { type: 'text', default: 'none' } }));
      expect(counts()).toEqual([0, 2, 0]);
    });

    it('starts a generation only where a changed expression changes the value', async () => {
      const { cluster, send, change } = start([cart()]);
      await send('PutCart', { name, items: ['x'] });
      await send('PutCart', { name: 'empty' });
      const empty = cluster.find('cart', 'empty');
      expect(await change(cart(doubled))).toEqual([]);
      const { value, version } = cluster.find('cart', name);
      expect(value).toMatchObject({ count: 2, generation: version });
      expect(cluster.find('cart', 'empty')).toEqual(empty);
      await change(cart({ ...doubled, max: 9 }));
      const { recomputing, recomputed } = cluster.kinds.find('cart');
      expect([recomputing, recomputed]).toEqual([undefined, ['count']]);
    });

    it('follows an input that gains a default', async () => {
      const count = { from: 'has(self.extra) ? self.extra : 0' };
      const { cluster, send, change } = start([cart(count, {}, { extra: optional('integer') })]);
      await send('PutCart', { name });
      await change(cart(count, {}, { extra: { type: 'integer', default: 5 } }));
      expect(cluster.find('cart', name).value.count).toBe(5);
    });

    it('binds the writes in both steps of the change', async () => {
      const { cluster, send } = start([cart()]);
      await send('PutCart', { name, items: ['x'] });
      cluster.declare(cart({ ...doubled, max: 3 }));
      expect(await send('PutCart', { name: 'b', items: ['x', 'y'] })).toBe('record-fits');
      await cluster.finishStep('cart');
      expect(await send('PutCart', { name, items: ['x'], count: 1 })).toBe('applied');
      expect(cluster.find('cart', name).value.count).toBe(2);
    });

    const shelf = { kind: 'shelf', about, key: ['at'], fields: { at: { type: 'integer' } } };
    const free = { type: 'integer', remainderOf: 'count' };
    it.each([
      ['must be 0 to 1', { max: 1 }, {}, {}],
      ['it is immutable', { immutable: true }, {}, {}],
      ['it is unique', {}, { uniqueInNamespace: ['count'] }, {}],
      ['gives a reference', {}, { references: [{ kind: 'shelf', by: ['count'] }] }, {}],
      ['counts for capacity', {}, {}, { free }],
    ])('refuses a changed expression: %s', async (reason, count, options, more) => {
      const { cluster, send, change } = start([shelf, cart(count, options, more)]);
      await send('PutShelf', { at: 1 });
      await send('PutCart', { name, items: ['x'] });
      expect(await change(cart({ ...count, ...doubled }, options, more))).toEqual([
        expect.stringContaining(reason),
      ]);
      const same = { ...count, from: 'size(self.items) * 1' };
      expect(await change(cart(same, options, more))).toEqual([]);
      expect(cluster.find('cart', name).value.count).toBe(1);
    });

    it('replaces no value that a writer has set', async () => {
      const plain = cart({}, {}, { count: optional('integer') });
      const { cluster, send, change } = start([plain]);
      await send('PutCart', { name, count: 7 });
      expect(await change(cart())).toEqual([expect.stringContaining('would replace')]);
      await send('PutCart', { name });
      expect([await change(cart()), await change(plain)]).toEqual([[], []]);
      expect(cluster.find('cart', name).value.count).toBe(0);
      expect(await send('PatchCart', { name, count: 7 })).toBe('applied');
    });
  });

  describe('a cascade', () => {
    const references = [{ kind: 'org', by: ['payer'] }];
    const referrer = { about, fields: { payer: optional('id') }, references };
    const kinds = [
      { kind: 'org', about, key: ['org'], cascade: true },
      {
        kind: 'team',
        key: ['firm', 'team'],
        parent: { kind: 'org', by: ['firm'] },
        cascade: true,
        ...referrer,
      },
      {
        kind: 'seat',
        key: ['o', 't', 'seat'],
        parent: { kind: 'team', by: ['o', 't'] },
        ...referrer,
      },
      { kind: 'bill', key: ['name'], ...referrer },
    ];
    async function startTree(level = 11) {
      const started = start(kinds, level);
      for (const org of ['a', 'b']) await started.send('PutOrg', { org });
      await started.send('PutTeam', { firm: 'a', team: 't', payer: 'a' });
      await started.send('PutSeat', { o: 'a', t: 't', seat: 's', payer: 'a' });
      return started;
    }

    it('deletes descendants that refer to its record, with the correlation id of the request', async () => {
      const { cluster, send } = await startTree();
      const meta = { correlationId: 'order-7' };
      expect(await send('DeleteOrg', { org: 'a' }, { meta })).toBe('applied');
      for (const log of cluster.logs) log.machine = await log.restored();
      await cluster.advance(0);
      await cluster.advance(0);
      await cluster.advance(0);
      const removed = cluster.logs.flatMap(({ entries, newMachine }, at) => {
        const changes = [];
        const machine = newMachine.call(cluster.logs[at], (one) => changes.push(...one.changes));
        for (const entry of entries) machine.apply(entry);
        return changes.filter(({ after }) => after === null);
      });
      expect(removed.map(({ kind, origin }) => [kind, origin])).toEqual(
        ['seat', 'team', 'org'].map((kind) => [kind, { cause: 'cascade', ...meta }]),
      );
    });

    it('did not begin at level 10', async () => {
      const { send } = await startTree(10);
      expect(await send('DeleteOrg', { org: 'a' })).toBe('in-use');
    });

    it('waits for the referrers outside its tree, and accepts no new one', async () => {
      const { send } = await startTree();
      await send('PutTeam', { firm: 'b', team: 't', payer: 'a' });
      expect(await send('DeleteOrg', { org: 'a' })).toBe('in-use');
      await send('PutTeam', { firm: 'b', team: 't' });
      expect(await send('DeleteOrg', { org: 'a' })).toBe('applied');
      for (const name of 'abcdefgh')
        expect(await send('PutBill', { name, payer: 'a' })).toBe('reference-exists');
      expect(await send('PutTeam', { firm: 'b', team: 't', payer: 'a' })).toBe('reference-exists');
    });

    it('leaves no dangling reference in a descendant that it cannot reach', async () => {
      const { cluster, send } = await startTree();
      const orphan = { o: 'a', t: 'missing', seat: 's' };
      await send('PutSeat', { ...orphan, payer: 'a' });
      await send('DeleteOrg', { org: 'a' });
      for (let round = 0; round < 4; round += 1) await cluster.advance(0);
      expect(cluster.find('team', 'a/t')).toBeUndefined();
      expect(cluster.find('org', 'a')).toBeDefined();
      await send('DeleteSeat', orphan);
      await cluster.advance(0);
      expect(cluster.find('org', 'a')).toBeUndefined();
    });
  });
});
