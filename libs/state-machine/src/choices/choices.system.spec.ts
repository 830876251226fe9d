import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS, WorkBudget } from '@metad/kinds/rules';
import { resultOf } from '../testing/control-plane.js';
import { StateMachineHarness } from '../testing/state-machine-harness.js';

const cell = {
  kind: 'cell',
  about: 'A place with room',
  key: ['cell'],
  cascade: true,
  fields: {
    slots: { type: 'integer', min: 0 },
    free: { type: 'integer', remainderOf: 'slots' },
    region: { type: 'text', default: 'eu' },
    weight: { type: 'number', optional: true },
  },
};
const near = { rule: 'target.region == self.region' };
const Add = {
  effect: 'create',
  input: { region: { type: 'text', default: 'eu' } },
  set: { region: 'input.region' },
  choose: { cell: { sort: '-free' } },
  event: 'Added',
};
const placement = {
  kind: 'placement',
  about: 'A user of a cell',
  key: ['name'],
  references: [{ kind: 'cell', by: ['cell'], whenSet: { near } }],
  consumes: 'cell.free',
  fields: { cell: { type: 'id' }, region: { type: 'text' } },
  commands: { Add },
};

function open(...kinds) {
  const log = Object.assign(new StateMachineHarness(BUILT_IN_KINDS), {
    level: 12,
    isGathered: true,
  });
  for (const written of kinds) log.kinds({ type: 'ApplyKind', written });
  let count = 0;
  const add = (data = {}) => {
    const { outcome } = log.send('Add', { name: `t${(count += 1)}`, ...data });
    return outcome.accepted ? outcome.record.value.cell : outcome.rejection.message;
  };
  const putCells = (length, valuesOf) => {
    for (let at = 0; at < length; at += 1)
      log.send('PutCell', { cell: `c${at}`, slots: 1, ...valuesOf(at) });
  };
  return { log, add, putCells };
}

describe('a choice', () => {
  it('says why no target fits, and skips a target that is being deleted', () => {
    const rack = {
      kind: 'rack',
      about: 'A part of a cell',
      key: ['cell', 'rack'],
      parent: { kind: 'cell', by: ['cell'] },
    };
    const { log, add, putCells } = open(cell, placement, rack);
    expect(add()).toBe('no cell fits: there is no candidate');
    putCells(4, (at) => [{ slots: 9 }, {}, { region: 'us' }, { slots: 0 }][at]);
    log.send('PutRack', { cell: 'c0', rack: 'a' });
    log.send('DeleteCell', { cell: 'c0' });
    expect([add(), add()]).toEqual([
      'c1',
      'no cell fits: of 3 candidates, 2 lack room in free, and 1 fails the condition near',
    ]);
  });

  it('orders integer keys by their value', () => {
    const numbered = { ...cell, fields: { ...cell.fields, cell: { type: 'integer' } } };
    const { log, add } = open(numbered, {
      ...placement,
      fields: { ...placement.fields, cell: { type: 'integer' } },
    });
    for (const id of [10, 9, 100]) log.send('PutCell', { cell: id, slots: 1 });
    expect([add(), add(), add()]).toEqual([9, 10, 100]);
  });

  it('tests a condition that reads the target of another reference', () => {
    const other = {
      kind: 'cell',
      by: ['spare'],
      as: 'spare',
      whenSet: { apart: { rule: 'target.cell != self.cell + "b"' } },
    };
    const { log, putCells } = open(cell, {
      ...placement,
      references: [...placement.references, other],
      fields: { ...placement.fields, spare: { type: 'id' } },
      commands: { Add: { ...Add, set: { ...Add.set, spare: "'c0b'" } } },
    });
    putCells(3, (at) => (at === 2 ? { cell: 'c0b' } : {}));
    expect(log.send('Add', { name: 'a' }).outcome.record.value.cell).toBe('c1');
  });

  it('counts what the record consumes of a candidate that is its parent', () => {
    const { log, add, putCells } = open(cell, {
      ...placement,
      key: ['home', 'name'],
      parent: { kind: 'cell', by: ['home'], required: true },
      references: [{ kind: 'cell', by: ['cell'], as: 'host' }],
      consumes: ['free', 'host.free'],
      commands: { Add: { ...Add, choose: { host: {} } } },
    });
    putCells(2, () => ({}));
    expect([add({ home: 'c0' }), log.machine.lookup('cell', 'prod', 'c0').value.free]).toEqual([
      'c1',
      0,
    ]);
  });

  it('is rejected in a spread namespace before it searches', () => {
    const { log } = open(cell, placement);
    log.isGathered = false;
    expect(resultOf(log.send('Add', { name: 'a' }))).toBe('namespace-gathered');
  });

  it('completes an index that is being built, and keeps it through other changes', () => {
    const { log, add, putCells } = open(cell);
    putCells(20, (at) => ({ slots: at === 3 ? 5 : 1 }));
    log.kinds({ type: 'ApplyKind', written: placement });
    const { candidates } = log.machine.records;
    expect(candidates.indexExisting(5)).toBe(true);
    log.send('PutCell', { cell: 'c19', slots: 4 });
    expect([add(), add(), add()]).toEqual(['c3', 'c19', 'c3']);
    log.kinds({ type: 'ApplyKind', written: { ...cell, about: 'Another text' } });
    expect(candidates.indexExisting(5)).toBe(false);
  });

  it('follows a changed default of a field that a condition reads', () => {
    const { region: _, ...fields } = cell.fields;
    const { log, add, putCells } = open({ ...cell, fields });
    putCells(1, () => ({}));
    log.kinds({
      type: 'ApplyKind',
      written: { ...cell, fields: { ...fields, region: { type: 'text', optional: true } } },
    });
    log.kinds({ type: 'ApplyKind', written: placement });
    expect(add()).toMatch('1 fails the condition near');
    log.kinds({ type: 'ApplyKind', written: cell });
    log.settleKinds();
    expect(add()).toBe('c0');
  });

  it('stays below the cost of a costly command with twenty regions, and ends at the limit of an entry', () => {
    const { log, add, putCells } = open(cell, placement);
    putCells(1_500, (at) => ({ region: `r${at % 20}`, slots: at % 20 === 19 ? 1 : 2 }));
    const before = WorkBudget.total;
    expect(add({ region: 'r19' })).toBe('c1019');
    expect(WorkBudget.total - before).toBeLessThan(1_500);
    const commands = Array.from({ length: 250 }, (_, at) => ({
      command: 'Add',
      data: { name: `s${at}`, region: 'r0' },
    }));
    expect(log.send('Transaction', { commands }).outcome.rejection).toMatchObject({
      code: 'TOO_LARGE',
      rule: 'choice-work',
    });
  });
});

describe('the declaration of a choice', () => {
  const choosing = (command, more = {}) => ({
    ...placement,
    ...more,
    commands: { Add: { ...Add, ...command } },
  });
  const withCell = (field, more = {}) =>
    choosing({}, { fields: { ...placement.fields, cell: field }, ...more });
  const withReference = (reference, command = {}) =>
    choosing(command, {
      references: [...placement.references, { kind: 'cell', as: 'spare', ...reference }],
      fields: { ...placement.fields, spare: { type: 'id', optional: true } },
    });
  const id = { type: 'id' };

  it.each([
    [
      'an unknown name',
      choosing({ choose: { room: {} } }),
      'choose.room must name a reference by its "as", or else by its kind; the kind has cell',
    ],
    [
      'a name without options',
      choosing({ choose: { cell: null } }),
      'choose.cell must be { sort: <field> }, or {}',
    ],
    ['nothing to fill', choosing({ set: { ...Add.set, cell: "'a'" } }), 'has nothing to choose'],
    [
      'a reference without a rule',
      withReference({ by: ['spare'] }, { choose: { cell: {}, spare: {} } }),
      'choose.spare needs a reference that consumes',
    ],
    [
      'a deletion',
      choosing({ effect: 'delete', set: {} }),
      'is not allowed in a command that deletes',
    ],
    [
      'a retired command',
      choosing({ retired: true, set: {} }),
      'choose is not allowed in a retired command',
    ],
    [
      'a text as the order',
      choosing({ choose: { cell: { sort: 'region' } } }),
      'choose.cell.sort sorts by region, which is not a number',
    ],
    ['an optional order', choosing({ choose: { cell: { sort: '-weight' } } }), 'sorts by weight'],
    [
      'a unique field',
      choosing({}, { uniqueInNamespace: ['cell'] }),
      'a choice ignores unique values',
    ],
    [
      'an input of a computed field',
      choosing({}, { fields: { ...placement.fields, copy: { type: 'id', from: 'self.cell' } } }),
      'the computed field copy reads it',
    ],
    [
      'a restricted field',
      withCell({ type: 'text', pattern: '^c' }),
      'its option pattern could reject',
    ],
    [
      'a check of the value',
      withCell(id, { checks: { odd: { rule: "self.cell != 'c1'" } } }),
      'the rule odd reads its value',
    ],
    [
      'a field of another reference',
      choosing({}, { references: [...placement.references, { kind: 'tenant', by: ['cell'] }] }),
      'the reference tenant would move too',
    ],
    [
      'a condition that reads a later choice',
      choosing(
        { choose: { cell: {}, spare: {} } },
        {
          references: [
            { kind: 'cell', by: ['cell'], whenSet: { early: { rule: 'self.spare != self.cell' } } },
            { kind: 'cell', by: ['spare'], as: 'spare', whenSet: { near } },
          ],
          fields: { ...placement.fields, spare: id },
        },
      ),
      'move the condition to the later reference',
    ],
  ])('is refused for %s', (_, written, message) => {
    expect(() => open(cell, written)).toThrow(message);
  });

  it.each([
    [
      'a check of the presence',
      withCell(
        { ...id, optional: true },
        { checks: { placed: { rule: "has(self.cell) || self.region == ''" } } },
      ),
    ],
    ['an immutable text', withCell({ type: 'text', immutable: true })],
    ['a declared error', choosing({}, { errors: { 'no-target': { code: 'FULL' } } })],
  ])('is accepted with %s', (_, written) => {
    const { add, putCells } = open(cell, written);
    putCells(1, () => ({}));
    expect(add()).toBe('c0');
  });

  it('needs level 12, and keeps the target from giving up its order', () => {
    const { log } = open(cell);
    const written = choosing({ choose: { cell: { sort: 'slots' } } });
    expect(() => log.kinds({ type: 'ApplyKind', written }, 11)).toThrow(
      'commands.Add.choose of kind placement requires feature level 12',
    );
    log.kinds({ type: 'ApplyKind', written });
    const fields = { ...cell.fields, slots: { type: 'integer', min: 0, optional: true } };
    expect(() => log.kinds({ type: 'ApplyKind', written: { ...cell, fields } })).toThrow(
      'would break commands.Add.choose.cell.sort of the kind placement',
    );
  });

  it('is refused beyond 16 indexes on one kind', () => {
    const names = Array.from({ length: 17 }, (_, at) => `n${at}`);
    const numbers = Object.fromEntries(names.map((name) => [name, { type: 'integer' }]));
    const withOrders = (sorts) => ({
      ...placement,
      commands: Object.fromEntries(
        sorts.map((sort) => [`Add${sort}`, { ...Add, choose: { cell: { sort } } }]),
      ),
    });
    const { log } = open(
      { ...cell, fields: { ...cell.fields, ...numbers } },
      withOrders(names.slice(1)),
    );
    expect(() => log.kinds({ type: 'ApplyKind', written: withOrders(names) })).toThrow(
      'more than 16 combinations',
    );
  });
});
