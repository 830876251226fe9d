import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_DECLARATIONS } from '../../index.js';
import { loosenedRules } from '../kind-changes/compare-declarations.js';
import { parseNewKindDeclaration } from '../declaration-parser/parse-kind.js';

const FIELDS = {
  cell: { type: 'id' },
  state: { type: 'enum', values: ['active', 'suspended'], default: 'active' },
  note: { type: 'text', optional: true },
  count: { type: 'integer', default: 0 },
  limits: { type: 'object', optional: true, fields: { cpu: { type: 'integer' } } },
  labels: { type: 'labels' },
  password: { type: 'text', secret: true, optional: true },
};
const RUN = { input: { to: { type: 'id' } }, set: { count: 1 }, event: 'Ran' };

const parse = (options) =>
  parseNewKindDeclaration(
    {
      kind: 'placement',
      about: 'A tenant',
      key: ['name'],
      fields: FIELDS,
      reconciled: true,
      ...options,
    },
    BUILT_IN_DECLARATIONS,
  );

function errorsOf(options) {
  try {
    parse(options);
    return [];
  } catch (error) {
    return error.details.faults.map(({ field, reason }) => `${field}: ${reason}`);
  }
}

const withRun = (command, options = {}) => ({
  commands: { Run: { ...RUN, ...command } },
  ...options,
});
const requiring = (rule) => ({ require: { r: { rule } } });

describe('a declaration with commands', () => {
  it('lists them for released clients, and adds nothing to the events', () => {
    const { commands, events, declaredCommands } = parse(withRun({}));
    expect(commands).toEqual({ ...parse({}).commands, Run: 'rule' });
    expect(events).toEqual(parse({}).events);
    expect(declaredCommands).toEqual({ Run: { ...RUN, effect: 'update' } });
    expect(parse({ commands: {} })).toEqual(parse({}));
  });

  it.each([
    [{ set: { name: "'x'" } }, 'set.name: is a key field'],
    [{ set: { generation: 1 } }, 'set.generation: is a managed field'],
    [{ set: { password: 'input.to' } }, 'set.password: is a secret field'],
    [{ set: { cel: 'input.to' } }, 'set.cel: is not a field of the kind'],
    [{ set: { ttlMs: 1_000 } }, 'set.ttlMs: is not a field of the kind'],
    [
      { set: { 'labels.tier': "'gold'" } },
      'a path leads only through the declared fields of objects',
    ],
    [{ set: { limits: null, 'limits.cpu': 1 } }, 'set.limits.cpu: is a part of limits'],
    [{ set: { labels: { tier: 'gold' } } }, 'put a list or a map in quotes'],
    [{ set: { cell: null } }, 'set.cell: gives an invalid value: cell is required'],
    [{ set: { note: 5 } }, 'set.note: gives an invalid value: note must be'],
    [{ set: { state: "'paused'" } }, 'set.state: gives an invalid value: state must be'],
    [{ set: { state: 'paused' } }, 'the values of the field are active, suspended'],
    [{ set: { cell: 'eu-1' } }, `quote it inside the expression: "'eu-1'"`],
    [{ set: { note: 'on hold' } }, `quote it inside the expression: "'on hold'"`],
    [{ set: { cell: 'to' } }, 'cannot use the name to; read the input as input.to'],
    [{ set: { count: 'count + 1' } }, 'read the field as self.count'],
    [{ set: { cell: 'input.from' } }, 'reads input.from, which is not declared'],
    [{ set: { count: 'input.to' } }, 'gives string where the field needs int'],
    [{ set: { note: 'self.password' } }, 'an expression cannot read a secret field'],
    [requiring('self.state == suspended'), "quotes a text: 'suspended'"],
    [requiring('self.count > oldSelf.count'), 'as it was before the command'],
    [requiring('self.count'), 'require.r.rule: uses int as its result, which must be bool'],
    [requiring('[1].all(now, now > 0)'), 'must not name a variable now'],
    [{ input: { name: { type: 'id' } } }, 'input.name: is a key field'],
    [{ input: { password: { type: 'text' } } }, 'input.password: is named like a secret field'],
    [{ input: { a: { type: 'text', secret: true } } }, 'input.a.secret: is allowed only for'],
    [
      { input: { a: { type: 'id', immutable: true } } },
      'input.a.immutable: is not allowed for an input',
    ],
    [{ input: { a: { type: 'text', pattern: '(' } } }, 'Run.input.a.pattern: is not a valid RE2'],
    [{ input: { a: { type: 'integer', default: 'x' } } }, 'Run.input.a.default: must be'],
    [{ effect: 'delete' }, 'set: is not allowed in a command that deletes the record'],
    [{ effect: 'create' }, 'set: must set cell, because the command creates the record'],
    [
      { effect: 'create', set: { cell: 'self.note' } },
      'a record that is being created has only its key',
    ],
    [{ event: 'ran' }, 'event: must be 1 to 64 letters and digits'],
    [{ event: undefined }, 'Run.event: '],
    [{ event: 'Run' }, 'which a command already has'],
    [{ event: 'PlacementChanged' }, 'which this kind already has'],
    [{ event: 'TenantPlaced' }, 'which kind tenant already uses'],
    [{ event: 'HistoryBegins' }, 'which metad itself uses'],
  ])('rejects the command %j', (command, error) => {
    expect(errorsOf(withRun(command))).toEqual([expect.stringContaining(error)]);
  });

  it.each(['Batch', 'Transaction', 'SetRecord', 'PlaceTenant', 'PutPlacement', 'GetPlacement'])(
    'refuses the name %s',
    (name) => {
      expect(errorsOf({ commands: { [name]: RUN } })).toEqual([
        expect.stringContaining(`commands.${name}: needs the name ${name}, which`),
      ]);
    },
  );

  it('cannot drop a field that a command reads or sets', () => {
    const { note: _note, ...fields } = FIELDS;
    for (const command of [{ set: { note: null } }, requiring('has(self.note)')]) {
      expect(errorsOf(withRun(command, { fields, dropped: ['note'] }))).toEqual([
        expect.stringContaining('note, so that field cannot be dropped'),
      ]);
    }
  });

  it.each([
    [
      { a: { type: 'object', fields: { b: { type: 'id', commandsOnly: true } } } },
      'only for a top-level field',
    ],
    [{ a: { type: 'text', secret: true, commandsOnly: true } }, 'is not allowed with secret'],
    [{ a: { type: 'id', from: 'self.name', commandsOnly: true } }, 'is not allowed with from'],
    [
      { a: { type: 'id', from: 'self.b', commandsOnly: true }, b: { type: 'id', from: 'self.a' } },
      'must also be set on b',
    ],
  ])('rejects commandsOnly in %j', (fields, error) => {
    expect(errorsOf({ fields })).toEqual([expect.stringContaining(error)]);
  });

  it('is loosened by the removal of a requirement or of commandsOnly, but not of a command', () => {
    const guarded = { ...FIELDS, cell: { type: 'id', commandsOnly: true } };
    const before = parse(withRun(requiring('self.count < 1'), { fields: guarded }));
    const loosenedBy = (options) => loosenedRules(before, parse(options)).map(({ field }) => field);
    expect(loosenedBy(withRun({}))).toEqual(['fields.cell.commandsOnly', 'commands.Run.require.r']);
    expect(loosenedBy({ fields: guarded })).toEqual([]);
  });
});
