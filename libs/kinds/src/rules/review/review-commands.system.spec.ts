import { describe, expect, it } from '@jest/globals';
import { parseNewKindDeclaration, reviewOwnExpressions } from '../index.js';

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

  it.each([
    [['input.to != self.state'], { state: 'input.to', count: 'input.by' }],
    [['has(self.count)', 'self.count < 9'], { count: 'self.count + 1' }],
    [['!has(input.by) || input.by > 0'], { count: 'has(input.by) ? input.by : null' }],
    [["now > timestamp('2026-01-01T00:00:00Z')"], { state: 'shut' }],
  ])('get none for %j and %j', (rules, set) => {
    expect(review(withRules(rules, set)).warnings).toEqual([]);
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

describe('a change of the commands', () => {
  const was = door({ OpenDoor: OPEN });
  const other = { to: { ...state, optional: true }, why: { type: 'text' } };

  it.each([
    [{}, 'door removes the command OpenDoor'],
    [{ OpenDoor: { ...OPEN, event: 'Opened' } }, 'event of OpenDoor from DoorOpened to Opened'],
    [
      { OpenDoor: { ...OPEN, input: other } },
      'DoorOpened: OpenDoor changes input.to, removes input.by, adds input.why;',
    ],
    [{ OpenDoor: OPEN, Force: { ...OPEN, input: { to: state } } }, 'Force removes input.by;'],
  ])('to %j gets a warning', (commands, warning) => {
    expect(review(door(commands), was).warnings).toEqual([expect.stringContaining(warning)]);
  });

  it('gets none for a description, or for a new command with the known inputs', () => {
    const input = { by: { ...count, about: 'How far' }, to: state };
    expect(review(door({ OpenDoor: { ...OPEN, input }, Force: OPEN }), was).warnings).toEqual([]);
  });
});
