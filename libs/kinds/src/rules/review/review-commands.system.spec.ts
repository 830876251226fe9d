import { describe, expect, it } from '@jest/globals';
import { parseNewKindDeclaration, refusalsOf, reviewOwnExpressions } from '../index.js';

const state = { type: 'enum', values: ['open', 'shut'] };
const count = { type: 'integer', optional: true };
const OPEN = { input: { to: state, by: count }, set: { state: 'open' }, event: 'DoorOpened' };

const door = (commands, fields = {}) =>
  parseNewKindDeclaration(
    {
      kind: 'door',
      about: 'A door',
      key: ['name'],
      fields: { state, count, lock: { type: 'object', fields: { state } }, ...fields },
      commands,
    },
    [],
  );
const review = (is, was = is) => reviewOwnExpressions({ was, is });
const withRules = (rules, set: object = OPEN.set, fields = {}) => {
  const require = Object.fromEntries(rules.map((rule, at) => [`r${at}`, { rule }]));
  return door({ OpenDoor: { ...OPEN, set, ...(rules.length > 0 && { require }) } }, fields);
};

describe('the expressions of a command', () => {
  it.each([
    [["self.state != 'shot'"], undefined, 'r0 of OpenDoor names "shot", which is not a value'],
    [["input.to == 'shot'"], undefined, 'not a value of the field input.to of door'],
    [[], { 'lock.state': "has(input.by) ? 'shot' : 'open'" }, 'of the field lock.state of door'],
    [['input.by > 0'], undefined, 'r0 of OpenDoor reads input.by, which may be absent'],
    [['self.count > 0', 'self.count < 9'], undefined, 'r0 of OpenDoor reads self.count'],
    [[], { count: 'self.count + 1' }, 'the value of count in OpenDoor reads self.count'],
    [["self.state == 'open' && self.state == 'shut'"], undefined, 'is never true, so'],
    [
      ["self.state == 'open'", "self.state == 'shut'", 'input.by > 0'],
      undefined,
      'r1 of OpenDoor is never true if the earlier requirements hold',
    ],
    [['has(self.state)'], undefined, 'is always true, so it has no effect'],
  ])('get one warning for %j and %j', (rules, set, warning) => {
    expect(review(withRules(rules, set)).warnings).toEqual([expect.stringContaining(warning)]);
  });

  const reasonsOf = (was, is) =>
    refusalsOf(was, is).map(({ field, reason }) => `${field} ${reason}`);
  const note = { note: { type: 'text', optional: true }, endsAt: { type: 'time' } };

  it.each([
    [["self.state != 'Shut'"], undefined, 'require.r0.rule names "Shut", which is not a value'],
    [['true'], undefined, 'require.r0.rule is always true'],
    [["self.state == 'open'", "self.state == 'shut'"], undefined, 'require.r1.rule is never true'],
    [["now > timestamp('2026-01-01')"], undefined, 'require.r0.rule has a part that always fails'],
    [[], { endsAt: "now + duration('1' + 'w')" }, 'set.endsAt has a part that always fails: dur'],
    [[], { count: 'self.count % 0' }, 'set.count has a part that always fails: a number is div'],
    [[], { note: 'null' }, 'set.note is null and not a text'],
  ])('are refused for %j and %j, unless they are unchanged', (rules, set, reason) => {
    const mistaken = withRules(rules, set, note);
    for (const was of [null, withRules([], undefined, note)])
      expect(reasonsOf(was, mistaken)).toEqual([expect.stringContaining(reason)]);
    expect(reasonsOf(mistaken, withRules(rules, set, { ...note, added: count }))).toEqual([]);
  });

  it('are refused if an enum loses a value that they name, but not if they only become redundant', () => {
    const rules = ["self.state != 'shut'", 'has(self.count)'];
    const changed = (fields) => reasonsOf(withRules(rules), withRules(rules, OPEN.set, fields));
    expect(changed({ state: { type: 'enum', values: ['open'] } })).toEqual([
      expect.stringContaining('r0.rule names "shut"'),
    ]);
    expect(changed({ count: { type: 'integer' } })).toEqual([]);
  });

  it.each([
    [['has(self.extra.value)'], undefined],
    [["['a'][0] == self.name && 'a'.matches('a')"], { endsAt: "now + duration('168h')" }],
    [['input.to != self.state'], { state: 'input.to', count: 'input.by' }],
    [['has(self.count)', 'self.count < 9'], { count: 'self.count + 1' }],
    [['!has(input.by) || input.by > 0'], { count: 'has(input.by) ? input.by : null' }],
    [["now > timestamp('2026-01-01T00:00:00Z')"], { state: 'shut' }],
  ])('get none for %j and %j', (rules, set) => {
    const extra = { type: 'object', fields: { value: { type: 'json' } } };
    const kind = withRules(rules, set, { ...note, extra });
    expect([review(kind).warnings, refusalsOf(null, kind)]).toEqual([[], []]);
  });

  it('count as loosened if the enum of a field loses the value that they refuse', () => {
    const rules = ["self.state != 'shut'"];
    const narrowed = withRules(rules, OPEN.set, { state: { type: 'enum', values: ['open'] } });
    expect(review(narrowed, withRules(rules)).loosens).toMatchObject([
      { field: 'fields.state.values', effect: expect.stringContaining('r0 of OpenDoor') },
    ]);
  });
});

it('warns of an enum input with a value that its field lacks', () => {
  const input = { to: { type: 'enum', values: ['open', 'shot'] } };
  expect(
    review(door({ OpenDoor: { ...OPEN, input, set: { state: 'input.to' } } })).warnings,
  ).toEqual([expect.stringContaining('the input to of OpenDoor allows "shot"')]);
});

it('warns of a field with commandsOnly that no command sets, unless one sets its partner', () => {
  const fields = {
    count: { ...count, commandsOnly: true },
    state: { ...state, commandsOnly: true, from: 'self.phase' },
    phase: { ...state, commandsOnly: true, from: 'self.state' },
  };
  expect(review(door({ OpenDoor: OPEN }, fields)).warnings).toEqual([
    expect.stringContaining('the field count of door has commandsOnly, but no command sets it'),
  ]);
});
