import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { decideKindCommand } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { createSinglePartitionDriver } from '../testing/create-single-partition-driver.js';
import { KindChangeJobRunner } from './kind-change-job-runner.js';

const text = { type: 'text' };
const choice = { type: 'enum', values: ['a', 'bb'] };
const optional = { ...text, optional: true };
const withDefault = (value: string) => ({ ...text, default: value });
const object = (fields: object, more: object = {}) => ({ type: 'object', fields, ...more });
const list = (of: unknown, more: object = {}) => ({ type: 'list', of, ...more });
const map = (of: object, more: object = {}) => ({ type: 'map', of, ...more });

const applyCommand = (fields: object, more: object = {}) =>
  ({
    type: 'ApplyKind',
    written: { kind: 'gate', about: 'Gates', key: ['team', 'name'], fields, ...more },
  }) as const;

/** One partition with the kind `gate`, whose changes are completed by the real validator. */
class Partition {
  readonly log = new StateMachineHarness(BUILT_IN_KINDS);
  private readonly validator = new KindChangeJobRunner(
    { termOf: () => 1 } as never,
    { has: () => true, user: () => this.log.machine } as never,
    { propagate: () => null } as never,
    { cluster: () => ({ featureLevel: 10 }) } as never,
    { after: () => () => undefined, now: () => this.log.now, monotonic: () => 0 },
    { warn: () => undefined } as never,
    createSinglePartitionDriver(this.log, 10),
    { measure: () => 1 },
  );

  constructor(fields: object, ...records: object[]) {
    this.log.kinds(applyCommand(fields));
    records.forEach((data, at) => expect(this.put(`r${at}`, data)).toBe(true));
  }

  put(name: string, data: object): boolean {
    return this.log.send('PutGate', { team: 't', name, ...data }).outcome.accepted;
  }

  /** Applies a declaration, and returns the reasons of the records that block it. */
  async change(fields: object, more: object = {}): Promise<string[]> {
    this.log.kinds(applyCommand(fields, more));
    return this.settle();
  }

  async settle(): Promise<string[]> {
    const { next, generation } = this.log.machine.kinds.find('gate')!;
    if (next === undefined) return [];
    const question = { kind: 'gate', generation };
    const { records, count, partitions } = await this.validator.answer({
      ...question,
      partitions: [1],
    });
    expect(partitions).toEqual([1]);
    const refused = count === 0 ? null : { reason: 'blocked', records, count };
    this.log.kinds({ type: 'SettleKind', ...question, refused });
    return count === 0 ? this.settle() : records.map(({ reason }) => reason);
  }

  shown(name = 'r0'): object {
    return withoutKey(this.log.machine.lookup('gate', 'prod', `t/${name}`)!.value);
  }

  stored(name = 'r0'): object {
    return withoutKey(this.log.machine.records.get('gate', 'prod', `t/${name}`)!.value);
  }
}

const withoutKey = (value: object) =>
  Object.fromEntries(Object.entries(value).filter(([name]) => name !== 'team' && name !== 'name'));

/** The places in which a field can be declared, each with the data that has a value there. */
const PLACES: [string, (fields: object) => object, (data: object) => object][] = [
  ['at the top level', (fields) => fields, (data) => data],
  ['in an object', (fields) => ({ o: object(fields) }), (o) => ({ o })],
  ['in a list', (fields) => ({ l: list(object(fields)) }), (item) => ({ l: [item] })],
  ['in a map', (fields) => ({ m: map(object(fields)) }), (k) => ({ m: { k } })],
];

describe.each(PLACES)('a change to a field %s', (_place, declare, data) => {
  it.each<[object, object, unknown, unknown]>([
    [text, { ...text, pattern: '^a' }, 'ab', 'ba'],
    [text, { ...text, minLength: 2 }, 'ab', 'a'],
    [text, { ...text, maxLength: 2 }, 'ab', 'abc'],
    [{ ...text, minLength: 0 }, text, 'a', ''],
    [{ ...text, maxLength: 9 }, text, 'a', 'a\nb'],
    [optional, text, 'a', undefined],
    [text, choice, 'a', 'c'],
    [choice, { ...text, maxLength: 1 }, 'a', 'bb'],
    [list('text'), list(choice), ['a'], ['c']],
    [list(choice), list('text'), ['a'], ['a', 'a']],
    [map(text), map(choice), { k: 'a' }, { k: 'c' }],
    [list(text), list('text'), ['a', 'b'], ['a', 'a']],
    [list('id'), list('id', { min: 1 }), ['a'], []],
    [list({ type: 'integer' }), list({ type: 'integer', max: 1 }), [1], [2]],
    [map(text), map(text, { max: 1 }), { a: 'x' }, { a: 'x', b: 'y' }],
    [object({ b: optional }), object({}), {}, { b: 'x' }],
    [object({ b: withDefault('x') }), object({}), {}, { b: 'y' }],
  ])('from %j to %j is checked against the records', async (was, is, fits, blocks) => {
    const partition = new Partition(declare({ a: was }), data({ a: fits }), data({ a: blocks }));
    expect(await partition.change(declare({ a: is }))).toEqual([expect.stringContaining('t/r1')]);
    partition.put('r1', data({ a: fits }));
    expect(await partition.change(declare({ a: is }))).toEqual([]);
    expect(partition.put('r1', data({ a: blocks }))).toBe(false);
  });

  it('takes effect at once if it only allows more', () => {
    const { log } = new Partition(declare({ a: { ...text, pattern: 'a' }, b: list('id') }));
    const a = { ...text, minLength: 0, maxLength: 2_000 };
    log.kinds(applyCommand(declare({ a, b: list({ type: 'id' }), c: optional })));
    expect(log.machine.kinds.find('gate')).not.toHaveProperty('next');
  });

  it('cannot change the type', async () => {
    const partition = new Partition(declare({ a: map(list(text)) }));
    await expect(partition.change(declare({ a: map(list('id')) }))).rejects.toThrow(
      'cannot be changed from',
    );
  });

  it.each([[withDefault('new')], [optional], [text]])(
    'to %j leaves older records with the old default',
    async (field) => {
      const partition = new Partition(declare({}), data({}));
      await partition.change(declare({ a: withDefault('old') }));
      expect(partition.stored()).toEqual(data({}));
      expect(partition.shown()).toEqual(data({ a: 'old' }));
      expect(await partition.change(declare({ a: field }))).toEqual([]);
      expect(partition.shown()).toEqual(data({ a: 'old' }));
      expect(partition.log.replay().digest()).toBe(partition.log.machine.digest());
    },
  );

  it('is blocked by an old default that the new declaration forbids', async () => {
    const partition = new Partition(declare({}), data({}));
    await partition.change(declare({ a: withDefault('old') }));
    const blocked = await partition.change(declare({ a: { ...withDefault('new'), pattern: 'n' } }));
    expect(blocked).toEqual([expect.stringContaining('must match the pattern')]);
    expect(partition.stored()).toEqual(data({}));
  });

  it('writes a default that an optional field gains into the records', async () => {
    const partition = new Partition(declare({ a: optional }), data({}), data({ a: 'own' }));
    expect(await partition.change(declare({ a: withDefault('x') }))).toEqual([]);
    expect(partition.stored()).toEqual(data({ a: 'x' }));
    expect(partition.stored('r1')).toEqual(data({ a: 'own' }));
  });

  it('removes fields that hold their default, and accepts writes meanwhile', async () => {
    const removed = {
      a: withDefault('x'),
      b: list('id'),
      c: object({ d: list('id') }, { default: {} }),
    };
    const partition = new Partition(declare(removed), data({}));
    await partition.change(declare({ ...removed, kept: withDefault('old') }));
    partition.log.kinds(applyCommand(declare({ kept: withDefault('new') })));
    expect(partition.put('r1', data({}))).toBe(true);
    expect(partition.put('r2', data({ a: 'y' }))).toBe(false);
    expect(await partition.settle()).toEqual([]);
    for (const name of ['r0', 'r1']) expect(partition.stored(name)).toEqual(data({ kept: 'old' }));
  });
});

describe('a change to a kind', () => {
  it('is blocked by a default that would violate a unique constraint', async () => {
    const unique = { unique: [['o.a']] };
    const partition = new Partition({ o: object({ a: optional }) }, { o: {} }, { o: {} });
    expect(await partition.change({ o: object({ a: optional }) }, unique)).toEqual([]);
    expect(await partition.change({ o: object({ a: withDefault('x') }) }, unique)).toContainEqual(
      expect.stringContaining('has the same o.a'),
    );
  });

  it('is blocked by a record that would grow too large with its default', async () => {
    const big = { type: 'json' };
    const partition = new Partition({ big }, { big: 'x'.repeat(65_000) });
    await partition.change({ big, a: withDefault('x'.repeat(1_000)) });
    expect(await partition.change({ big, a: withDefault('y') })).toEqual([
      expect.stringContaining('could not be rewritten'),
    ]);
  });

  it('is blocked by a record in whose items a new default would be too large', async () => {
    const items = (fields: object) => ({ l: list(object(fields), { max: 100 }) });
    const partition = new Partition(items({}), { l: Array.from({ length: 100 }, () => ({})) });
    expect(await partition.change(items({ a: withDefault('x'.repeat(1_000)) }))).toHaveLength(1);
    expect(await partition.change(items({ a: withDefault('x') }))).toEqual([]);
  });

  it('notices null in a default, and keeps it in a snapshot', async () => {
    const partition = new Partition({ a: { type: 'json', default: {} } });
    await partition.change({ a: { type: 'json', default: { b: null } } });
    const { kinds } = await partition.log.restored();
    expect(kinds.registry.kind('gate')?.declaration.fields['a']?.default).toEqual({ b: null });
  });

  it('needs feature level 3 for a new feature', () => {
    const { kinds } = new Partition({}).log.machine;
    expect(decideKindCommand(kinds, applyCommand({ a: optional }), 1).generation).toBe(2);
    expect(() => decideKindCommand(kinds, applyCommand({ a: withDefault('x') }), 2)).toThrow(
      'fields.a.default of kind gate requires feature level 3, but the cluster is at level 2',
    );
  });
});

describe('feature level 4', () => {
  const many = (count, field) =>
    Object.fromEntries(Array.from({ length: count }, (_, n) => [`f${n}`, field]));
  const full = many(8, list(object(many(254, text))));
  const decide = (fields, level) => () =>
    decideKindCommand(
      new Partition({ a: list(text) }).log.machine.kinds,
      applyCommand(fields),
      level,
    );

  it.each([
    ['a change from text to enum', { a: list(choice) }],
    ['2,049 fields', { ...full, b: text }],
  ])('is needed for %s', (_what, fields) => {
    expect(decide(fields, 3)).toThrow('level 4');
    expect(decide(fields, 4)).not.toThrow();
  });

  it('is not needed for 2,048 fields', () => {
    expect(decide(full, 3)).not.toThrow();
  });
});
