import { describe, expect, it } from '@jest/globals';
import { MemoryMetad } from '@metad/client/testing';
import { compileKinds } from '@metad/kinds/typescript';
import {
  BUILT_IN_KINDS,
  checkCondition,
  conditionBudget,
  dueConditionsOf,
  loosenedRules,
  parseKindDeclaration,
} from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { eventually } from '../fixtures/eventually.js';
import { readGoldenJson } from './released-files.js';

const id = { type: 'id', optional: true };
const password = { type: 'text', optional: true, secret: true };
const region = { type: 'id', default: 'eu' };
const CELL = {
  kind: 'cell',
  about: 'Cells',
  key: ['name'],
  fields: {
    state: { type: 'id', default: 'active' },
    region,
    password,
    zone: id,
    slots: { type: 'integer', min: 0, default: 10 },
    free: { type: 'integer', remainderOf: 'slots' },
  },
};
const open = { rule: "target.state == 'active'", message: 'the cell takes no new tenants' };
const near = { rule: 'target.region == self.region' };
const shopWith = (whenSet, fields = {}, next = whenSet) => ({
  kind: 'shop',
  about: 'Shops',
  key: ['name'],
  references: [
    { kind: 'cell', by: ['cell'], whenSet },
    { kind: 'cell', by: ['next'], as: 'next', whenSet: next },
  ],
  fields: {
    cell: id,
    next: id,
    region,
    password,
    size: { type: 'integer', optional: true },
    ...fields,
  },
});
const SHOP = shopWith({ open, near });
const withRule = (rule, fields?) => shopWith({ rule: { rule } }, fields);
const parse = (written) => parseKindDeclaration(written, []);

const step =
  (command) =>
  (name, data = {}) => ({ command, data: { name, ...data } });
const [put, patch, remove, putCell] = ['PutShop', 'PatchShop', 'DeleteShop', 'PutCell'].map(step);
const drain = (name) => putCell(name, { state: 'draining' });
const transaction = (...commands) => ({ command: 'Transaction', data: { commands } });
const resultOf = ({ outcome: { accepted, rejection } }) =>
  accepted ? 'ok' : (rejection.details?.check ?? rejection.rule);

function partition(kinds, builtIn = BUILT_IN_KINDS) {
  const log = Object.assign(new StateMachineHarness(builtIn), { level: 8, isGathered: true });
  const apply = (written, level?) => {
    log.kinds({ type: 'ApplyKind', written: JSON.parse(JSON.stringify(written)) }, level);
    log.settleKinds();
    return log.machine.kinds.find(written.kind).refused;
  };
  for (const kind of kinds) apply(kind);
  const send = ({ command, data }) => resultOf(log.send(command, data));
  return { log, apply, send, shop: (name) => log.machine.lookup('shop', 'prod', name)?.value };
}

/** The shop x is in the cell a, and m is moving from b to a. Only then was a closed. */
function draining(shop = SHOP) {
  const made = partition([CELL, shop]);
  const steps = [
    putCell('a'),
    putCell('b'),
    put('x', { cell: 'a' }),
    put('m', { cell: 'b', next: 'a' }),
    drain('a'),
  ];
  expect(new Set(steps.map(made.send))).toEqual(new Set(['ok']));
  return made;
}

const placed = (cell) => put('y', { cell });
const WRITES = [
  ['a placement', 'open', placed('a')],
  ['a placement elsewhere', 'ok', placed('b')],
  ['no target', 'ok', put('y')],
  ['a missing target', 'reference-exists', placed('c')],
  ['a resize', 'ok', patch('x', { size: 2 })],
  ['a resize by a put', 'ok', put('x', { cell: 'a', size: 2 })],
  ['a new secret', 'ok', patch('x', { password: `sealed:00000001:${'a'.repeat(22)}` })],
  ['a move away', 'ok', patch('x', { cell: 'b' })],
  ['a deletion', 'ok', remove('x')],
  ['a changed input', 'near', patch('x', { region: 'us' })],
  ['a changed target', 'ok', putCell('a', { region: 'us' })],
  ['the end of a move', 'ok', patch('m', { cell: 'a', next: null })],
  ['that end with a changed input', 'near', patch('m', { cell: 'a', next: null, region: 'us' })],
  [
    'SetRecord',
    'ok',
    { command: 'SetRecord', data: { kind: 'shop', id: 'y', data: placed('a').data } },
  ],
  ['a batch', 'open', { ...transaction(placed('b'), placed('a')), command: 'Batch' }],
  ['a transaction that closes first', 'open', transaction(drain('b'), placed('b'))],
  ['a transaction that closes last', 'ok', transaction(placed('b'), drain('b'))],
  ['a transaction that opens first', 'ok', transaction(putCell('a'), placed('a'))],
  ['a transaction that opens last', 'open', transaction(placed('a'), putCell('a'))],
  ['a later open target', 'ok', transaction(placed('c'), putCell('c'))],
  ['a later closed target', 'open', transaction(placed('c'), drain('c'))],
  [
    'a later target that is passed on',
    'open',
    transaction(put('y', { next: 'c' }), placed('c'), drain('c')),
  ],
  ['a later target that is left', 'ok', transaction(placed('c'), placed('b'), drain('c'))],
];

describe('a condition on a reference', () => {
  it.each(WRITES)('answers %s with %s, also in a dry run', (_, expected, { command, data }) => {
    const { log, send } = draining();
    const digest = () => log.machine.records.digest().toString();
    const before = digest();
    const dryRun = log.machine.dryRun(
      'prod',
      command,
      { commandId: log.freshId(), data },
      log.stamp(),
    );
    expect([resultOf(dryRun), digest()]).toEqual([expected, before]);
    expect([send({ command, data }), digest() !== before]).toEqual([expected, expected === 'ok']);
  });

  it('rejects as level 8 does', async () => {
    const found = WRITES.map(([write, , { command, data }]) => ({
      write,
      ...draining().log.send(command, data).outcome.rejection,
    }));
    expect(found[0]).toMatchObject({
      rule: 'check',
      message: 'cell a: the cell takes no new tenants',
      details: { fields: ['cell'], target: { kind: 'cell', id: 'a' } },
    });
    expect(found).toEqual(await readGoldenJson('reference-conditions', 8, () => found));
  });

  it('runs if the target was held under another rule', () => {
    const { send } = draining(shopWith({ open }, {}, { open: near }));
    expect(send(patch('m', { cell: 'a', next: null }))).toBe('open');
  });

  it('sees a remainder before the step, and a default that the target does not store', () => {
    const { send, apply } = partition([CELL]);
    send(putCell('a'));
    apply({ ...CELL, fields: { ...CELL.fields, floor: { type: 'integer', default: 10 } } });
    apply({ ...withRule('target.free >= target.floor'), consumes: 'cell.free' });
    expect([placed('a'), put('z', { cell: 'a' })].map(send)).toEqual(['ok', 'rule']);
  });

  it('checks no record when it is added, nor the rewrites that store its inputs', () => {
    const { send, apply, shop } = draining(shopWith(undefined));
    const fields = {
      area: { type: 'text', from: 'self.region' },
      tier: { type: 'id', default: 'low' },
    };
    expect(apply(withRule('target.region == self.area + self.tier', fields))).toBeUndefined();
    expect(shop('x')).toMatchObject({ area: 'eu', tier: 'low' });
    expect([patch('x', { size: 1 }), patch('x', { region: 'us' })].map(send)).toEqual([
      'ok',
      'rule',
    ]);
  });

  it('names an absent input, and limits its work', () => {
    const { log, send, apply } = draining();
    apply(withRule("target.zone == 'z'"));
    expect(log.send('PutShop', placed('b').data).outcome.rejection.message).toContain(
      'there is no target.zone',
    );
    const hosts = { type: 'list', of: 'id', max: 100 };
    apply(
      withRule('self.hosts.all(a, self.hosts.all(b, self.hosts.all(c, c != target.name)))', {
        hosts,
      }),
    );
    const many = { name: 'y', cell: 'b', hosts: Array.from({ length: 100 }, (_, at) => `h${at}`) };
    expect(log.send('PutShop', many).outcome.rejection.rule).toBe('check-work');
    expect(send(put('y', { cell: 'b', hosts: ['h'] }))).toBe('ok');
  });

  it.each([0, 249_999])('costs the same when its result is remembered, after %d units', (spent) => {
    const [due] = dueConditionsOf(parse(SHOP), null, { cell: 'a' });
    const cell = parse(CELL);
    const check = (units) => {
      const budget = conditionBudget();
      budget.charge(units);
      return [checkCondition(due, cell, {}, budget), budget.spent];
    };
    const first = check(spent);
    expect(check(0)).toEqual([null, 4]);
    expect(check(spent)).toEqual(first);
  });

  it('needs a gathered namespace', () => {
    const { log, send, apply } = partition([CELL, SHOP]);
    log.isGathered = false;
    expect(send(put('x'))).toBe('namespace-gathered');
    apply(shopWith(undefined));
    expect(send(put('x'))).toBe('ok');
    expect(apply(SHOP).records[0].reason).toContain('has a condition on a reference');
  });

  it('reads a TypeScript kind, which cannot have one itself', () => {
    const cell = { ...CELL, fields: { state: CELL.fields.state, region } };
    const { send } = partition([SHOP], compileKinds([cell]).registry);
    expect([drain('a'), placed('a')].map(send)).toEqual(['ok', 'open']);
    expect(() => compileKinds([cell, SHOP])).toThrow('metactl kind apply');
  });

  it('holds in MemoryMetad, where a cascade and a finalizer empty a closed cell', async () => {
    const org = parse({ kind: 'org', about: 'Owners', key: ['org'], fields: {}, cascade: true });
    const parent = { kind: 'org', by: ['org'], required: true };
    const written = {
      ...SHOP,
      key: ['org', 'name'],
      parent,
      reconciled: true,
      finalizers: ['dns'],
    };
    const kinds = [org, parse(CELL), parseKindDeclaration(written, [org])];
    const memory = new MemoryMetad({ kinds, gathered: '*' });
    const client = await memory.client('prod');
    const send = ({ command, data }) => client.command(command, data);
    try {
      await client.command('PutOrg', { org: 'o' });
      for (const one of [putCell('a'), put('x', { org: 'o', cell: 'a' }), drain('a')])
        await send(one);
      await expect(send(put('y', { org: 'o', cell: 'a' }))).rejects.toThrow(open.message);
      await client.command('DeleteOrg', { org: 'o' });
      const key = { org: 'o', name: 'x' };
      const deletingAt = await eventually(
        'the cascade has begun',
        async () => (await client.query('GetShop', key)).item.data.deletingAt,
      );
      await client.command('PatchShop', { ...key, region: 'us' }, { expect: { deletingAt } });
      await client.command('FinalizeShop', { ...key, finalizer: 'dns' });
      expect(await client.command('DeleteCell', { name: 'a' })).toMatchObject({
        outcome: 'applied',
      });
    } finally {
      await memory.close();
    }
  });
});

describe('the declaration of a condition', () => {
  it.each([
    ["target.password == ''", 'cannot read a secret field'],
    ["self.password == ''", 'cannot read a secret field'],
    ["target['password'] == ''", 'cannot use target as a whole'],
    ['has(target.other)', 'reads the unknown field target.other'],
    ['target.state == 1', 'compares string with int'],
    ['target.state', 'must be bool'],
    ['oldSelf.size == 1', 'cannot use oldSelf'],
    ['[1].all(target, true)', 'must not name a variable target'],
  ])('cannot be %s', (rule, reason) => {
    expect(() => partition([CELL, withRule(rule)])).toThrow(
      new RegExp(`references.0.whenSet.rule.rule.*${reason}`),
    );
  });

  it('leaves the name target to the loops of checks', () => {
    const { send } = partition([
      { ...CELL, checks: { loop: { rule: '[1].all(target, target > 1)' } } },
    ]);
    expect(send(putCell('a'))).toBe('loop');
  });

  it('needs level 8', () => {
    expect(() => partition([CELL]).apply(SHOP, 7)).toThrow('requires feature level 8');
  });

  it('keeps the fields that it reads, also while either change is pending', () => {
    const { state: _, ...fields } = CELL.fields;
    const dropping = { ...CELL, fields, dropped: ['state'] };
    const applyDuring = (written, other) => () => {
      const { log, apply } = partition([CELL, shopWith(undefined)]);
      log.kinds({ type: 'ApplyKind', written });
      apply(other);
    };
    expect(() => draining().apply(dropping)).toThrow('the condition open of the kind shop');
    expect(applyDuring(SHOP, dropping)).toThrow('the condition open of the kind shop');
    expect(applyDuring(dropping, SHOP)).toThrow('unknown field target.state');
    const retyped = { ...CELL, fields: { ...fields, state: { type: 'integer' } } };
    expect(() => draining().apply(retyped)).toThrow('fields.state.type');
  });

  it('is loosened by a removal, but not by a new name', () => {
    const changed = shopWith({ renamed: open }, {}, { open, near });
    expect(loosenedRules(parse(SHOP), parse(changed))).toMatchObject([
      { field: 'references.0.whenSet.near' },
    ]);
  });
});
