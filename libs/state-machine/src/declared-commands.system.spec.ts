import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS, COMMAND_LIMITS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';

const cell = {
  kind: 'cell',
  about: 'A cell',
  key: ['cell'],
  fields: {
    slots: { type: 'integer', min: 0 },
    free: { type: 'integer', remainderOf: 'slots' },
    note: { type: 'text', optional: true, maxLength: 60_000 },
  },
  commands: {
    ShrinkCell: {
      require: { unused: { rule: 'self.free > 0' } },
      set: { slots: 'self.slots - self.free' },
      event: 'CellShrunk',
    },
  },
};

const MOVE = {
  input: { to: { type: 'id' }, ticket: { type: 'text', optional: true } },
  require: { elsewhere: { rule: 'input.to != self.cell', message: 'the tenant is there already' } },
  set: { cell: 'input.to', movedAt: 'now', ticket: 'input.ticket' },
  event: 'TenantMoved',
};

const placement = (commands = {}, options = {}) => ({
  kind: 'placement',
  about: 'The cell that hosts a tenant',
  key: ['tenant'],
  references: [{ kind: 'cell', by: ['cell'] }],
  consumes: 'cell.free',
  fields: {
    cell: { type: 'id', commandsOnly: true },
    movedAt: { type: 'time', optional: true, commandsOnly: true },
    ticket: { type: 'text', optional: true },
    state: { type: 'enum', values: ['active', 'on-hold'], default: 'active' },
    count: { type: 'integer', default: 0, max: 3 },
    limits: {
      type: 'object',
      optional: true,
      fields: { cpu: { type: 'integer' }, disk: { type: 'integer', optional: true } },
    },
  },
  commands: { MoveTenant: MOVE, ...commands },
  ...options,
});

function start(commands = {}, options = {}) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  [log.level, log.isGathered] = [11, true];
  const apply = (written) => {
    log.kinds({ type: 'ApplyKind', written });
    log.settleKinds();
  };
  apply(cell);
  apply(placement(commands, options));
  for (const name of ['a', 'b']) log.send('PutCell', { cell: name, slots: 200 });
  const send = (command, data = {}, sent = {}) =>
    log.send(command, { tenant: 'acme', ...data }, sent).outcome;
  send('PutPlacement', { cell: 'a' });
  return {
    log,
    apply,
    send,
    batch: (...commands) => log.send('Batch', { commands }).outcome,
    read: (id = 'acme', kind = 'placement') => log.machine.lookup(kind, 'prod', id)?.value,
    changes: () => log.applied.at(-1).changes,
  };
}

const run = (set, more = {}) => start({ Run: { set, event: 'Ran', ...more } });
const step = (command, data) => ({ command, data: { tenant: 'acme', ...data } });

describe('a declared command', () => {
  it('is a standard change with an intent, and updates the remainders', () => {
    const { send, read, changes, log } = start();
    expect(send('MoveTenant', { to: 'b' })).toMatchObject({ accepted: true, changed: true });
    expect(read()).toMatchObject({ cell: 'b', movedAt: new Date(log.now).toISOString() });
    expect([read('a', 'cell').free, read('b', 'cell').free]).toEqual([200, 199]);
    expect(changes().map(({ type, origin }) => [type, origin?.intent])).toEqual([
      ['PlacementChanged', { command: 'MoveTenant', event: 'TenantMoved', input: { to: 'b' } }],
      ['CellChanged', undefined],
      ['CellChanged', undefined],
    ]);
  });

  it('is rejected by its requirements like by checks, and by the rules of the kind', () => {
    const { send } = start();
    expect(send('MoveTenant', { to: 'a' }).rejection).toEqual({
      code: 'RULE_VIOLATED',
      rule: 'check',
      message: 'the tenant is there already',
      details: { check: 'elsewhere', fields: ['cell'] },
    });
    expect(send('MoveTenant', { to: 'c' }).rejection.rule).toBe('reference-exists');
    expect(send('MoveTenant', { tenant: 'other', to: 'b' }).rejection.code).toBe('NOT_FOUND');
  });

  it('reads managed fields', () => {
    const { log, read } = start();
    expect(log.send('ShrinkCell', { cell: 'a' }).outcome.accepted).toBe(true);
    expect(read('a', 'cell')).toMatchObject({ slots: 1, free: 0 });
    expect(log.send('ShrinkCell', { cell: 'a' }).outcome.rejection.details.check).toBe('unused');
  });

  it('keeps a field whose optional input was omitted, and removes one with null', () => {
    const { send, read } = run({ ticket: null });
    send('MoveTenant', { to: 'b', ticket: 'T-1' });
    send('MoveTenant', { to: 'a' });
    expect(read().ticket).toBe('T-1');
    send('Run');
    expect(read()).not.toHaveProperty('ticket');
  });

  it('computes every value from the record as it was', () => {
    const { send, read } = run({ count: 'self.count + 1', ticket: 'string(self.count)' });
    send('Run');
    expect(read()).toMatchObject({ count: 1, ticket: '0' });
  });

  it('replaces an object without merging, and sets a path within one', () => {
    const { send, read } = start({
      Whole: { set: { limits: "{'cpu': 1}" }, event: 'Limited' },
      Part: { set: { 'limits.disk': 5 }, event: 'Limited' },
      Clear: { set: { 'limits.disk': null }, event: 'Limited' },
    });
    expect(send('Clear').changed).toBe(false);
    expect(send('Part').rejection).toMatchObject({
      rule: 'command-value',
      message: 'Part gives an invalid value: limits.cpu is required',
    });
    send('Whole');
    send('Part');
    expect(read().limits).toEqual({ cpu: 1, disk: 5 });
    send('Whole');
    expect(read().limits).toEqual({ cpu: 1 });
  });

  const note = { input: { note: { type: 'text' } } };

  it.each([
    [{ state: 'on-hold' }, {}, {}],
    [{ limits: "{'cpu': 1}" }, {}, {}],
    [{ state: 'on-hold', ticket: 'input.note' }, note, { note: 'x' }],
  ])('is a noop if the record already says all of %j', (set, more, data) => {
    const { send, changes } = run(set, more);
    expect(send('Run', data).changed).toBe(true);
    expect(send('Run', data)).toMatchObject({ accepted: true, changed: false, events: [] });
    expect(changes()).toEqual([]);
  });

  it.each([
    [{ movedAt: 'now' }, {}, {}],
    [{ count: 'self.count' }, {}, {}],
    [{ state: 'on-hold' }, note, { note: 'x' }],
    [{ ticket: "input.note + '!'" }, note, { note: 'x' }],
    [{}, note, { note: 'x' }],
    [{}, {}, {}],
  ])('has its event, but no generation, if %j changes no field', (set, more, input) => {
    const commands = { Run: { set, event: 'Ran', ...more } };
    const { send, changes, read } = start(commands, { reconciled: true });
    const [{ version }, before] = [send('Run', input), read()];
    expect(send('Run', input)).toMatchObject({ changed: true, version: version + 1 });
    expect(changes()).toMatchObject([{ origin: { intent: { event: 'Ran', input } } }]);
    expect(read()).toEqual(before);
  });

  it('gives each caller the result of its own input', () => {
    const { send, read } = run({ count: 'input.n + 1' }, { input: { n: { type: 'integer' } } });
    expect([0, 2, 1].map((n) => send('Run', { n }) && read().count)).toEqual([1, 3, 2]);
  });

  it('stores times in UTC, and defaults in the input', () => {
    const input = { at: { type: 'time' }, n: { type: 'integer', default: 2 } };
    const { send, changes } = run({ movedAt: 'input.at', count: 'input.n' }, { input });
    send('Run', { at: '2027-01-01T01:00:00+01:00' });
    const at = '2027-01-01T00:00:00.000Z';
    expect(changes()[0]).toMatchObject({ data: { movedAt: at, count: 2 } });
    expect(changes()[0].origin.intent.input).toEqual({ at, n: 2 });
    const literal = run({ movedAt: "'2027-01-01T01:00:00+01:00'" });
    literal.send('Run');
    expect(literal.read().movedAt).toBe(at);
  });

  it.each([
    [{ count: 'self.count + 4' }, 'Run gives an invalid value: count must be 3 or less'],
    [{ count: 'self.limits.cpu' }, 'Run cannot compute count; there is no limits'],
    [
      { cell: 'self.count == 0 ? null : self.cell' },
      'Run gives an invalid value: cell is required',
    ],
  ])('rejects the values of %j', (set, message) => {
    expect(run(set).send('Run').rejection).toMatchObject({ rule: 'command-value', message });
  });

  it('validates its input again when the entry is applied', () => {
    const { send } = start();
    for (const data of [{}, { to: 7 }, { to: 'b', removed: true }])
      expect(send('MoveTenant', data).rejection.rule).toBe('command-input');
  });

  it('limits the size of its input', () => {
    const { send } = run({ count: 1 }, { input: { text: { type: 'text', maxLength: 9_000 } } });
    const text = 'x'.repeat(COMMAND_LIMITS.inputBytesMax - '{"text":""}'.length);
    expect(send('Run', { text: `${text}x` }).rejection.details.limit).toBe('inputBytesMax');
    expect(send('Run', { text }).accepted).toBe(true);
  });

  it('limits the work of its expressions', () => {
    const input = { list: { type: 'list', of: { type: 'integer' }, max: 100 } };
    const rule = 'input.list.all(a, input.list.all(b, a + b + a + b >= 0))';
    const { send } = run({ count: 1 }, { input, require: { costly: { rule } } });
    expect(send('Run', { list: Array(100).fill(1) }).rejection).toMatchObject({
      code: 'TOO_LARGE',
      details: { max: COMMAND_LIMITS.recordWorkMax },
    });
  });

  it('creates a record only if there is none', () => {
    const { send, read } = run(
      { cell: 'input.at', ticket: "'for ' + self.tenant" },
      { effect: 'create', input: { at: { type: 'id' } } },
    );
    expect(send('Run', { at: 'b' }).rejection.code).toBe('PRECONDITION_FAILED');
    send('Run', { tenant: 'new', at: 'b' });
    const created = { tenant: 'new', cell: 'b', ticket: 'for new', state: 'active', count: 0 };
    expect(read('new')).toEqual(created);
  });

  it('sets the time to live', () => {
    const commands = { Run: { set: { ttlMs: 1_000 }, event: 'Ran' } };
    const { send, log, read } = start(commands, {
      ttl: 'optional',
      references: [],
      consumes: undefined,
    });
    send('Run');
    log.now += 1_001;
    log.expire();
    expect(read()).toBeUndefined();
  });

  it('has its intent on the change that begins a deletion', () => {
    const commands = { Leave: { effect: 'delete', event: 'TenantLeft' } };
    const { send, changes } = start(commands, { reconciled: true, finalizers: ['dns'] });
    send('Leave');
    expect(changes()).toMatchObject([
      { type: 'PlacementChanged', origin: { intent: { event: 'TenantLeft' } } },
    ]);
    const begun = changes()[0].data;
    expect(send('Leave').changed).toBe(true);
    expect(changes()).toMatchObject([{ data: begun, origin: { intent: { event: 'TenantLeft' } } }]);
    send('FinalizePlacement', { finalizer: 'dns' });
    expect(changes()[0].type).toBe('PlacementDeleted');
    expect(changes()[0].origin?.intent).toBeUndefined();
  });
});

describe('a batch of declared commands', () => {
  it('merges no change that has an intent', () => {
    const { batch, changes } = start();
    const patch = (count) => step('PatchPlacement', { count });
    const move = (to) => step('MoveTenant', { to });
    batch(patch(1), move('b'), move('a'), patch(2), patch(3));
    const placements = changes().filter(({ kind }) => kind === 'placement');
    expect(placements.map(({ data, origin }) => [data.count, origin?.intent?.input.to])).toEqual([
      [1, undefined],
      [1, 'b'],
      [1, 'a'],
      [3, undefined],
    ]);
  });

  it('counts the records that its steps really rewrite', () => {
    const { batch, log, read } = start();
    for (const name of ['a', 'b']) log.send('PatchCell', { cell: name, note: 'x'.repeat(50_000) });
    const moves = Array.from({ length: 100 }, (_, at) => step('MoveTenant', { to: 'ba'[at % 2] }));
    expect(batch(...moves).rejection).toMatchObject({ code: 'TOO_LARGE', rule: 'declared-work' });
    expect(read()).not.toHaveProperty('movedAt');
    expect(batch(...moves.slice(0, 10)).accepted).toBe(true);
  });
});

describe('commandsOnly', () => {
  it('rejects a put or patch that changes the field or gives it its first value', () => {
    const { send } = start();
    for (const command of ['PutPlacement', 'PatchPlacement']) {
      expect(send(command, { cell: 'b' }).rejection).toEqual({
        code: 'RULE_VIOLATED',
        rule: 'commands-only',
        message: 'cell cannot be changed by a put or patch; send MoveTenant',
        details: { field: 'cell', commands: ['MoveTenant'] },
      });
      const movedAt = '2027-01-01T00:00:00.000Z';
      expect(send(command, { movedAt }).rejection.details.field).toBe('movedAt');
    }
  });

  it('keeps the field in a put that omits it or repeats it', () => {
    const { send, read } = start();
    send('MoveTenant', { to: 'b' });
    const moved = read();
    expect(send('PutPlacement', moved).changed).toBe(false);
    send('PutPlacement', { count: 1 });
    expect(read()).toEqual({ ...moved, count: 1 });
    expect(send('PatchPlacement', { movedAt: null }).rejection.rule).toBe('commands-only');
    expect(send('PutPlacement', { tenant: 'new' }).rejection.rule).toBe('record-fits');
  });

  it('names the commands that set the other field of a pair', () => {
    const fields = {
      ...placement().fields,
      label: { type: 'text', optional: true, commandsOnly: true, from: 'self.title' },
      title: { type: 'text', optional: true, commandsOnly: true, from: 'self.label' },
    };
    const { send, read } = start({ Name: { set: { title: "'a'" }, event: 'Named' } }, { fields });
    send('Name');
    expect(read()).toMatchObject({ label: 'a', title: 'a' });
    expect(send('PatchPlacement', { label: 'b' }).rejection.details.commands).toEqual(['Name']);
  });

  it('exempts SetRecord and rewrites', () => {
    const { log, read, apply } = start();
    const data = { tenant: 'acme', cell: 'b' };
    log.send('SetRecord', { kind: 'placement', id: 'acme', data });
    expect(read().cell).toBe('b');
    const written = placement();
    const movedAt = { type: 'time', default: '2020-01-01T00:00:00.000Z', commandsOnly: true };
    apply({ ...written, fields: { ...written.fields, movedAt } });
    expect(read().movedAt).toBe(movedAt.default);
  });
});

describe('a change of the kind', () => {
  it('needs feature level 10 for commands', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    expect(() => log.kinds({ type: 'ApplyKind', written: cell }, 9)).toThrow(
      'commands of kind cell requires feature level 10',
    );
  });

  it('needs feature level 11 for an update without set', () => {
    const written = { ...cell, commands: { PingCell: { event: 'CellPinged' } } };
    expect(() => start().log.kinds({ type: 'ApplyKind', written }, 10)).toThrow(
      'commands.PingCell without set of kind cell requires feature level 11',
    );
  });

  it('cannot take a name that the pending change of another kind needs', () => {
    const { log } = start();
    const stricter = { checks: { small: { rule: 'self.count < 3' } } };
    const written = placement({ Run: { set: { count: 1 }, event: 'Ran' } }, stricter);
    log.kinds({ type: 'ApplyKind', written }, 10);
    for (const commands of [
      { Run: { set: { slots: 1 }, event: 'Other' } },
      { Other: { set: { slots: 1 }, event: 'Ran' } },
    ]) {
      expect(() => log.kinds({ type: 'ApplyKind', written: { ...cell, commands } }, 10)).toThrow(
        'which a pending change to kind placement needs too',
      );
    }
  });
});
