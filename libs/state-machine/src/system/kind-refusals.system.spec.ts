import { describe, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { declaredEventNames } from '@metad/kinds';
import { ActiveKinds, BUILT_IN_KINDS, KindRegistry, validateCommand } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '../command-codec.js';
import { StateMachineHarness } from '../testing/index.js';
import { decideKindCommand } from './kind-rules.js';

const NONE = ActiveKinds.only(BUILT_IN_KINDS);
const declare = (kind, more = {}) => ({ kind, about: 'A test', key: ['name'], ...more });
const apply = (kinds, written, more = {}, level?) =>
  kinds.following(decideKindCommand(kinds, { type: 'ApplyKind', written, ...more }, level));

/** Returns kinds that an earlier release has stored, as a node loads them from a snapshot. */
const load = (...all) =>
  ActiveKinds.only(new KindRegistry(BUILT_IN_KINDS.kinds)).following({
    generation: all.length,
    applied: all.map((written, at) => ({
      kind: written.kind,
      written,
      since: at + 1,
      generation: at + 1,
    })),
  });

const state = { type: 'enum', values: ['active', 'suspended'] };
const cell = declare('cell', { fields: { state } });
const run = (set) => ({ Run: { set, event: 'Ran' } });
const whenSet = { open: { rule: "target.state != 'Suspended'" } };

it.each([
  [
    { fields: { state }, checks: { c: { rule: "self.state != 'Suspended'" } } },
    'checks.c.rule names',
  ],
  [{ references: [{ kind: 'cell', by: ['name'], whenSet }] }, 'whenSet.open.rule names'],
  [
    { fields: { n: { type: 'integer', from: "int('1.5')" } } },
    'fields.n.from has a part that always',
  ],
  [
    { fields: { n: { type: 'integer', from: 'size(self.name)' } }, commands: run({ n: 1 }) },
    'set.n is a computed field',
  ],
  [
    {
      fields: { state: { ...state, optional: true, moves: { active: ['suspended'] } } },
      commands: run({ state: null }),
    },
    'set.state removes a field that has moves',
  ],
  [{ plural: 'services' }, 'plural gives the list the name of the built-in query ListServices'],
])('refuses %j, but loads and changes a stored kind that has it', (options, reason) => {
  const written = declare('site', options);
  expect(() => apply(load(cell), written)).toThrow(reason);
  const stored = load(cell, written);
  expect(apply(stored, written)).toBe(stored);
  expect(apply(stored, { ...written, about: 'Sites' }).generation).toBe(3);
});

it('refuses a change that makes label selectors test another field', () => {
  const labels = { type: 'labels' };
  const change = (was, is) =>
    apply(load(declare('site', { fields: was })), declare('site', { fields: is }));
  expect(() => change({ tags: labels }, { tags: labels, labels })).toThrow('instead of tags');
  expect(() => change({ labels, notes: labels }, { notes: labels })).toThrow('keep labels');
  const copy = { ...labels, from: 'self.tags' };
  expect(change({ tags: labels }, { tags: labels, labels: copy }).generation).toBe(2);
});

describe('the event of a command', () => {
  const to = { type: 'text' };
  const MOVE = { input: { to }, set: { state: 'active' }, event: 'SeatMoved' };
  const seat = (commands) => declare('seat', { fields: { state }, commands });
  const before = apply(NONE, seat({ MoveSeat: MOVE }));

  it.each([
    [{ event: 'Moved' }, 'formerEvents: [SeatMoved]'],
    [
      { input: { cell: to } },
      'formerEvents: [{ event: SeatMoved, input: { to: { type: text } } }]',
    ],
    [{ input: { to: { type: 'integer' } } }, expect.stringContaining('type: text')],
    [{ input: { to, by: { ...to, default: 'me' } } }, expect.stringContaining('formerEvents')],
    [null, 'MoveSeat: { retired: true, input: { to: { type: text } }, event: SeatMoved }'],
  ])('survives the change %j, with the entry that the refusal prints', (change, expected) => {
    const commands = change ? { MoveSeat: { ...MOVE, ...change } } : {};
    let entry;
    try {
      apply(before, seat(commands));
    } catch (error) {
      [, entry] = /add "(.*)", or give those events up with --drop-event SeatMoved/.exec(
        error.message,
      );
    }
    expect(entry).toEqual(expected);
    const kept = seat(
      change ? { MoveSeat: { ...commands.MoveSeat, ...parse(entry) } } : parse(entry),
    );
    const after = apply(before, kept);
    expect(declaredEventNames(after.registry.kind('seat').declaration)).toContain('SeatMoved');
    expect(() => apply(before, kept, {}, 10)).toThrow('requires feature level 11');
    expect(() => apply(after, seat(commands))).toThrow('--drop-event SeatMoved');
    expect(apply(after, seat(commands), { dropEvents: ['SeatMoved'] }).generation).toBe(3);
  });

  it.each([
    { MoveSeat: { ...MOVE, input: { to: state, by: { ...to, optional: true } } } },
    { MoveSeat: { ...MOVE, input: {} } },
    { Relocate: MOVE },
  ])('needs no entry for %j', (commands) => {
    expect(apply(before, seat(commands)).generation).toBe(2);
  });

  it('keeps its name, and that of its retired command, from other kinds', () => {
    const retired = { retired: true, event: 'Moved', formerEvents: ['SeatMoved'] };
    const kinds = apply(before, seat({ MoveSeat: retired }));
    const other = (commands) => apply(kinds, { ...seat(commands), kind: 'desk' });
    expect(() => other({ MoveDesk: MOVE })).toThrow('SeatMoved, which kind seat already uses');
    expect(() => other({ MoveSeat: { ...MOVE, event: 'DeskMoved' } })).toThrow('seat already uses');
    expect(() => apply(kinds, seat({ MoveSeat: { ...MOVE, ...retired } }))).toThrow(
      'set is not allowed in a retired command',
    );
  });
});

describe('a child kind that has outlived its parent kind', () => {
  const fields = { rack: { type: 'integer' } };
  const rack = declare('rack', { key: ['rack'], fields });
  const parent = { kind: 'rack', by: ['rack'] };
  const host = declare('host', { key: ['rack', 'name'], fields, parent });
  const disk = declare('disk', { key: host.key, fields, parent: { kind: 'host', by: host.key } });
  const data = { rack: 1, name: 'a' };

  it.each([[[]], [[rack]]])('loads, and rejects writes, with the later kinds %j', (later) => {
    const { registry } = load(host, disk, ...later);
    expect(registry.kind('host').declaration).toEqual(
      load(rack, host).registry.kind('host').declaration,
    );
    for (const [command, body] of [
      ['PutHost', data],
      ['DeleteDisk', data],
      ['Batch', { commands: [{ command: 'PutHost', data }] }],
    ])
      expect(() => validateCommand(registry, 'prod', command, { data: body }, () => 1)).toThrow(
        'under the kind rack, which was removed',
      );
  });

  it('is not adopted by a new kind', () => {
    for (const written of [rack, disk])
      expect(() => apply(load(host), written)).toThrow('export the records of host');
  });

  it('starts from a snapshot, and can be removed with its records', async () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    log.level = 11;
    for (const written of [rack, host]) log.kinds({ type: 'ApplyKind', written });
    log.send('PutHost', data);
    log.commit(
      encodeJsonLogEntry('kinds', log.stamp(), { generation: 3, changed: [], removed: ['rack'] }),
    );
    expect((await log.restored()).lookup('host', 'prod', '1/a').value).toEqual(data);
    log.kinds({ type: 'RemoveKind', kind: 'host', withRecords: true });
    expect(log.send('DeleteHost', data).outcome).toMatchObject({ accepted: true, changed: true });
    log.settleKinds();
    expect(log.machine.kinds.applied).toEqual([]);
  });
});
