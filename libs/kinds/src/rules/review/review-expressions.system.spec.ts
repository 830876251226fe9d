import { describe, expect, it } from '@jest/globals';
import {
  affectsConditions,
  checkCondition,
  dueConditionsOf,
  parseNewKindDeclaration,
  reviewConditions,
  reviewOwnExpressions,
} from '../index.js';

const ALL = ['active', 'draining', 'closed'];
const optional = { type: 'integer', optional: true };

function fieldsWith(values) {
  const state = values === null ? { type: 'text' } : { type: 'enum', values };
  return {
    state,
    next: { ...state, optional: true },
    phases: { type: 'list', of: state, max: 4 },
    zones: { type: 'map', of: state },
    spec: { type: 'object', fields: { state, size: optional } },
    disks: { type: 'list', max: 4, of: { type: 'object', fields: { state, size: optional } } },
    extra: {
      type: 'object',
      optional: true,
      fields: { level: { type: 'integer' }, size: optional },
    },
    size: optional,
    limit: { type: 'integer', default: 1 },
    count: { type: 'integer' },
    force: { type: 'boolean' },
    note: { type: 'text' },
    labels: { type: 'labels' },
  };
}

const parse = (kind, values, { fields = {}, ...options }: any = {}) =>
  parseNewKindDeclaration(
    {
      kind,
      about: 'A test',
      key: ['name'],
      fields: { ...fieldsWith(values), ...fields },
      ...options,
    },
    [],
  );
const cell = (values = ALL, options = {}) => parse('cell', values, options);
const checked = (rule, values = ALL) => cell(values, { checks: { rule: { rule } } });
const placement = (rule, values = ALL) =>
  parse('placement', values, {
    fields: { cell: { type: 'id', optional: true } },
    references: [{ kind: 'cell', by: ['cell'], whenSet: { open: { rule } } }],
  });
const same = (kind) => ({ was: kind, is: kind });
const ownWarnings = (kind) => reviewOwnExpressions(same(kind)).warnings;
const conditionWarnings = (rule, target = cell()) =>
  reviewConditions(same(placement(rule)), same(target)).warnings;

describe('a literal that is no value of its enum', () => {
  const warningOf = (title, field, kind = 'cell') =>
    `${title} names "drained", which is not a value of the field ${field} of ${kind}; its values are active, draining, closed`;

  it.each([
    ["self.state != 'X'", 'state'],
    ["'X' == self.state", 'state'],
    ["self.state in ['active', 'X']", 'state'],
    ["self.state in {'X': 1}", 'state'],
    ["{'X': 1, 'active': 2}[self.state] > 1", 'state'],
    ["['X'].exists(one, one == self.state)", 'state'],
    ["self.state == (self.force ? 'active' : 'X')", 'state'],
    ["(has(self.next) ? self.next : 'none') != 'X'", 'next'],
    ["string(self['state']) != 'X'", 'state'],
    ["self.spec.state != 'X'", 'spec.state'],
    ["self.spec != {'state': 'X'}", 'spec.state'],
    ["'X' in self.phases", 'phases[]'],
    ["self.phases != ['X']", 'phases[]'],
    ["self.phases[0] != 'X'", 'phases[]'],
    ["(self.phases + ['active']).all(one, one != 'X')", 'phases[]'],
    ["self.zones.eu != 'X'", 'zones[]'],
    ["self.zones.all(zone, self.zones[zone] != 'X')", 'zones[]'],
    ["self.disks.exists_one(disk, disk.state == 'X')", 'disks[].state'],
    ["'X' in self.disks.filter(disk, has(disk.size)).map(disk, disk.state)", 'disks[].state'],
  ])('is found in %s', (template, field) => {
    const [right, wrong] = ['draining', 'drained'].map((value) => template.replace('X', value));
    const toTarget = (rule) =>
      rule.replace("self['state']", 'self.state').replaceAll('self', 'target');
    const unknown = (rule) => conditionWarnings(rule).filter((one) => one.includes(' names '));
    const condition = 'the condition open of placement';
    for (const rule of [wrong, wrong.replaceAll('self', 'oldSelf')])
      expect(ownWarnings(checked(rule))).toEqual([warningOf('the check rule of cell', field)]);
    expect(unknown(wrong)).toEqual([warningOf(condition, field, 'placement')]);
    expect(unknown(toTarget(wrong))).toEqual([warningOf(condition, field)]);
    expect([...ownWarnings(checked(right)), ...unknown(toTarget(right))]).toEqual([]);
  });

  it.each([
    "self.note != 'drained'",
    "'drained' in self.zones",
    "self.zones.all(zone, zone != 'drained')",
    "self.state + 'x' != 'drained'",
    "self.state.upperAscii() != 'ACTIVE'",
    "(self.force ? self.state : self.note) != 'drained'",
    "(has(self.next) ? self.next : 'none') != 'none'",
    "(has(oldSelf.next) ? oldSelf.next : '') != self.state",
    "self.phases.all(one, [self.note].all(one, one != 'drained'))",
    "{'active': 'up', 'draining': 'down', 'closed': 'down'}[self.state] == 'up'",
    "[self.note].all(target, target != 'drained')",
  ])('is not suspected in %s', (rule) => {
    expect(ownWarnings(checked(rule))).toEqual([]);
  });

  it('is found in the checks of fields at any depth', () => {
    const state = { type: 'enum', values: ALL, checks: { open: { rule: "self != 'drained'" } } };
    const slots = { type: 'list', max: 2, of: { type: 'object', fields: { state } } };
    expect(ownWarnings(cell(ALL, { fields: { slots } }))).toEqual([
      warningOf('the check open of the field slots[].state of cell', 'slots[].state'),
    ]);
  });

  it.each([
    [{ type: 'boolean', from: "self.state == 'drained'" }, 'state'],
    [{ type: 'enum', values: ALL, from: "self.force ? self.state : 'drained'" }, 'shown'],
    [{ type: 'list', max: 2, of: { type: 'enum', values: ALL }, from: "['drained']" }, 'shown[]'],
  ])('is found in the computed field %j', (shown, field) => {
    expect(ownWarnings(cell(ALL, { fields: { shown } }))).toEqual([
      warningOf('the expression of the field shown of cell', field),
    ]);
  });
});

describe('the removal of a value', () => {
  const REST = ['active', 'closed'];
  const loosenedBy = (rule, was = ALL, is = REST) =>
    reviewOwnExpressions({ was: checked(rule, was), is: checked(rule, is) }).loosens;

  it.each([
    ["self.state != 'draining'", 'state'],
    ["!(self.state in ['draining'])", 'state'],
    ["self.state != 'draining' || self.count > 1", 'state'],
    ["self.size > 1 || self.state != 'draining'", 'state'],
    ["self.state == 'draining' ? self.force : true", 'state'],
    ["self.state == 'active' || self.state == 'closed'", 'state'],
    ["!self.state.startsWith('drain')", 'state'],
    ["!has(self.next) || self.next != 'draining'", 'next'],
    ["self.spec.state != 'draining'", 'spec.fields.state'],
    ["!('draining' in self.phases)", 'phases.of'],
    ["self.disks.all(disk, disk.state != 'draining')", 'disks.of.fields.state'],
    ["size(self.phases.filter(one, one == 'draining')) <= 1", 'phases.of'],
    ["!self.phases.exists_one(one, one == 'draining')", 'phases.of'],
    ["self.zones.all(zone, self.zones[zone] != 'draining')", 'zones.of'],
  ])('loosens %s', (rule, path) => {
    const loosened = { kind: 'cell', field: `fields.${path}.values` };
    expect(loosenedBy(rule)).toEqual([
      { ...loosened, effect: 'the check rule of cell can no longer reject a write' },
    ]);
    const condition = same(placement(rule.replaceAll('self', 'target')));
    expect(reviewConditions(condition, { was: cell(), is: cell(REST) }).loosens).toEqual([
      { ...loosened, effect: 'the condition open of placement can no longer reject a write' },
    ]);
  });

  it.each([
    "self.state == 'active'",
    "self.state == 'draining'",
    "!(self.state in ['draining', 'closed'])",
    "self.state != 'draining' && self.count > 1",
    "self.next != 'draining'",
    "self.state == oldSelf.state || self.state == 'draining'",
    "size(self.phases.filter(one, one != 'draining')) <= 1",
    "self.phases.all(one, one == 'active') || self.phases.all(one, one != 'active')",
    "!['active', 'closed'].all(one, one in self.phases)",
    "self.state != 'never-was-a-value'",
  ])('does not loosen %s, which can still reject or never could', (rule) => {
    expect(loosenedBy(rule)).toEqual([]);
  });

  it('loosens a rule on the old record, and one on a text that becomes an enum', () => {
    expect(loosenedBy("oldSelf.state != 'draining' || self.note == oldSelf.note")).toHaveLength(1);
    expect(loosenedBy("self.state != 'draining'", null)).toHaveLength(1);
  });

  it("is attributed to the referrer if the value was the referrer's", () => {
    const rule = "self.state != 'draining' || target.force";
    const versions = { was: placement(rule), is: placement(rule, REST) };
    expect(reviewConditions(versions, same(cell())).loosens).toMatchObject([{ kind: 'placement' }]);
  });

  it('is not blamed for a rule that another change makes redundant', () => {
    const checks = { sized: { rule: 'has(self.size)' } };
    const is = cell(REST, { checks, fields: { size: { type: 'integer' } } });
    expect(reviewOwnExpressions({ was: cell(ALL, { checks }), is }).loosens).toEqual([]);
  });

  it('concerns the conditions of other kinds, as does a field that becomes optional', () => {
    const affects = (is) => affectsConditions({ was: cell(), is });
    expect(affects(cell(REST))).toBe(true);
    expect(affects(cell(ALL, { fields: { count: optional } }))).toBe(true);
    expect(affects(cell(ALL, { fields: { limit: optional } }))).toBe(true);
    expect(affects(cell([...ALL, 'new'], { fields: { added: optional } }))).toBe(false);
  });
});

describe('a read of an optional field of the target', () => {
  const least = {
    name: 'a',
    state: 'active',
    spec: { state: 'active' },
    count: 1,
    force: false,
    note: 'n',
  };
  const targets = [least, { ...least, extra: { level: 1 }, disks: [{ state: 'active' }] }];
  const records = [least, { ...least, size: 1 }].map((data) => ({ ...data, cell: 'a' }));

  /** Runs the real evaluator on targets that lack their optional fields. */
  const failsForSomeTarget = (rule) =>
    records
      .flatMap((record) => dueConditionsOf(placement(rule), null, record))
      .flatMap((due) => targets.map((target) => checkCondition(due, cell(), target)))
      .some((rejection) => rejection?.message.includes('cannot be evaluated'));

  it.each([
    ['target.size > 1', ['size']],
    ['target.size != null', ['size']],
    ['self.force || target.size > 1', ['size']],
    ['has(target.size) || target.size > 1', ['size']],
    ['!has(self.size) || target.size > self.size', ['size']],
    ['has(target.size) ? true : target.size > 1', ['size']],
    ['target.spec.size > 1', ['spec.size']],
    ['target.extra.level > 1', ['extra']],
    ['target.extra.size > 1', ['extra', 'extra.size']],
    ['!has(target.extra) || target.extra.size > 1', ['extra.size']],
    ['!has(target.extra.size) || target.extra.size > 1', ['extra']],
    ['target.disks.all(disk, disk.size > 1)', ['disks[].size']],
    ["target.labels.tier == 'gold'", ['labels.tier']],
    ["target.labels['a/b'] == 'gold'", ['labels["a/b"]']],
    ['has(target.size) && target.size > 1', []],
    ['target.size > 1 && has(target.size)', []],
    ['!has(target.size) || target.size > 1', []],
    ['target.size > 1 || !has(target.size)', []],
    ['!(has(target.size) && target.size > 1)', []],
    ['has(target.size) == false || target.size > 1', []],
    ['(has(target.size) ? target.size : 0) > 1', []],
    ['has(self.size) == has(target.size) && (!has(self.size) || self.size == target.size)', []],
    ['has(target.extra) && has(target.extra.size) && target.extra.size > 1', []],
    ["'size' in target.spec && target.spec.size > 1", []],
    ["'tier' in target.labels && target.labels.tier == 'gold'", []],
    ["target.labels.all(name, target.labels[name] != '')", []],
    ['target.disks.all(disk, !has(disk.size) || disk.size > 1)', []],
    ['target.disks.filter(disk, has(disk.size)).all(disk, disk.size > 1)', []],
    ['target.disks.all(disk, has(disk.size)) && target.disks.all(disk, disk.size > 1)', []],
    ['target.limit > 1 && target.count > 1 && size(target.phases) > 0', []],
  ])('in %s is reported for %j, as the evaluator confirms', (rule, paths) => {
    expect(conditionWarnings(rule).map((one) => /reads target\.(\S+),/.exec(one)[1])).toEqual(
      paths,
    );
    expect(failsForSomeTarget(rule)).toBe(paths.length > 0);
  });

  it('is reported for a managed field', () => {
    expect(
      conditionWarnings(
        'target.observedGeneration == target.generation',
        cell(ALL, { reconciled: true }),
      ),
    ).toEqual([
      expect.stringContaining('the condition open of placement reads target.observedGeneration,'),
    ]);
  });
});

it('gives up on a rule with too many cases, and then claims nothing', () => {
  const cases = Array.from({ length: 30 }, (_, at) => `(self.count > ${at} ? true : true)`);
  const doubling = `!('draining' in [self.phases]${'.map(a, a + a)'.repeat(40)}[0])`;
  for (const rule of [`${cases.join(' && ')} && self.state != 'draining'`, doubling]) {
    const versions = { was: checked(rule), is: checked(rule, ['active', 'closed']) };
    expect(reviewOwnExpressions(versions).loosens).toEqual([]);
  }
});
