// A model of the rules that feature level 11 changes. Each run begins at level 10, and may raise it.
import { beforeAll, expect, it } from '@jest/globals';
import { loadKeyHashFunction } from '@metad/contract';
import fc from 'fast-check';
import { DrivenPartitions } from '../fixtures/driven-partitions.js';
import { testSeed } from '../fixtures/share.js';
import { defined, isSame } from './kind-model.js';

const ttlMs = 10_000;
const MOVES = { off: ['on'], on: ['frozen'], frozen: [] };
const integer = { type: 'integer' };
const meterKind = (factor) => ({
  kind: 'meter',
  about: 'A meter',
  key: ['name'],
  reconciled: true,
  ttl: 'required',
  fields: {
    a: integer,
    b: { ...integer, from: `self.a * ${factor}` },
    state: { type: 'enum', optional: true, values: Object.keys(MOVES), moves: MOVES },
    pin: { type: 'text', optional: true, secret: true },
  },
  checks: { thawed: { rule: "!has(oldSelf.state) || oldSelf.state != 'frozen'" } },
  commands: {
    SetMeter: { input: { to: integer }, set: { a: 'input.to' }, event: 'MeterSet' },
    StepMeter: { input: { to: integer }, set: { a: 'self.a + input.to' }, event: 'MeterStepped' },
    StartMeter: { input: { to: integer }, set: { state: 'on' }, event: 'MeterStarted' },
  },
});

/** One record. `apply` returns the rule that rejects an action, or says whether the action has an event. */
class MeterModel {
  level = 10;
  factor = 1;
  data = { a: 0, b: 0 };
  leftMs = ttlMs;

  apply({ type, value }) {
    switch (type) {
      case 'patch':
        return this.write(value);
      case 'SetMeter':
        return this.write({ a: value });
      case 'StepMeter':
        return this.write({ a: this.data.a + value }, this.level > 10);
      case 'StartMeter':
        return this.write({ state: 'on' }, this.level > 10);
      case 'factor':
        return this.changeFactor(value);
      case 'wait':
        this.leftMs -= value;
        return 'no event';
      default:
        this.level = 11;
        return 'no event';
    }
  }

  private changeFactor(factor) {
    const { data, level } = this;
    const b = level > 10 && factor !== this.factor ? data.a * factor : data.b;
    [this.factor, this.data] = [factor, { ...data, b }];
    return b === data.b ? 'no event' : 'event';
  }

  private write(patch, hasEvent = false) {
    const { data: was, level } = this;
    const is = defined({ ...was, ...patch });
    const computed = is.a * this.factor;
    if (is.b === undefined || (is.b === was.b && is.a !== was.a)) is.b = computed;
    if (level > 10 && is.b !== was.b && is.b !== computed) return 'computed-field';
    if (was.state !== undefined && is.state !== was.state) {
      const isAllowed = is.state === undefined ? level === 10 : MOVES[was.state].includes(is.state);
      if (!isAllowed) return 'moves';
    }
    const bound = (data) => (level > 10 ? data : { ...data, pin: null });
    if (was.state === 'frozen' && !isSame(bound(was), bound(is))) return 'check';
    [this.data, this.leftMs] = [is, ttlMs];
    return hasEvent || !isSame(was, is) ? 'event' : 'no event';
  }
}

const small = fc.integer({ min: 0, max: 2 });
const patch = fc.record(
  {
    a: small,
    b: fc.option(small),
    state: fc.constantFrom(null, ...Object.keys(MOVES)),
    pin: fc.constantFrom(null, `sealed:00000001:${'a'.repeat(22)}`),
  },
  { requiredKeys: [] },
);
const actionOf = (type, value) => fc.record({ type: fc.constant(type), value });
const action = fc.oneof(
  { arbitrary: actionOf('patch', patch), weight: 6 },
  ...['SetMeter', 'StepMeter', 'StartMeter'].map((type) => actionOf(type, small)),
  actionOf('factor', fc.integer({ min: 1, max: 2 })),
  actionOf('wait', fc.constant(100)),
  actionOf('raise', fc.constant(11)),
);

async function perform(cluster, { type, value }) {
  if (type === 'raise') return cluster.raiseLevel(value);
  if (type === 'wait') return cluster.advance(value);
  if (type === 'patch') return cluster.send('PatchMeter', { name: 'm', ...value });
  if (type !== 'factor') return cluster.send(type, { name: 'm', to: value });
  cluster.declare(meterKind(value));
  while (await cluster.finishStep('meter'));
}

beforeAll(loadKeyHashFunction);

it.each([false, true])('decides like the model, with gathered set to %s', async (isGathered) => {
  const reached = new Set();
  const actions = fc.array(action, { minLength: 10, maxLength: 30 });
  const property = fc.asyncProperty(actions, async (all) => {
    const [cluster, model] = [new DrivenPartitions(isGathered), new MeterModel()];
    cluster.declare(meterKind(1));
    await cluster.send('PutMeter', { name: 'm', a: 0, ttlMs });
    for (const one of all) {
      const [before, was] = [cluster.find('meter', 'm'), model.data];
      const rule = (await perform(cluster, one))?.rejection?.rule;
      const { value, version, lease } = cluster.find('meter', 'm');
      const result = rule ?? (version === before.version ? 'no event' : 'event');
      expect([one, result]).toEqual([one, model.apply(one)]);
      const generation = isSame(was, model.data) ? before.value.generation : version;
      expect(value).toEqual({ name: 'm', ttlMs, generation, ...model.data });
      expect(lease.endsAt - cluster.now).toBe(model.leftMs);
      if (model.level > 10) reached.add(one.type === 'factor' ? `rewrite: ${result}` : result);
    }
    for (const log of cluster.logs) log.checkReplay();
  });
  const numRuns = Number(process.env['METAD_PROPERTY_RUNS'] ?? 60);
  await fc.assert(property, { seed: testSeed, numRuns });
  expect([...reached]).toEqual(
    expect.arrayContaining(['computed-field', 'moves', 'check', 'no event', 'rewrite: event']),
  );
});
