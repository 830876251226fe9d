import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { executeUndoPlan } from '../../undo/execute-plan.js';
import { planUndo } from '../../undo/plan.js';
import { orderWrites } from './write-order.js';

const amount = { type: 'integer', min: 0 };
const host = parseKindDeclaration(
  {
    kind: 'host',
    about: 'A host',
    key: ['host'],
    fields: {
      cpu: amount,
      ram: amount,
      freeCpu: { type: 'integer', remainderOf: 'cpu' },
      freeRam: { type: 'integer', remainderOf: 'ram' },
    },
  },
  [],
);
const guest = parseKindDeclaration(
  {
    kind: 'guest',
    about: 'A guest',
    key: ['host', 'name'],
    parent: { kind: 'host', by: ['host'], required: true },
    fields: { cpu: { ...amount, consumes: 'freeCpu' }, ram: { ...amount, consumes: 'freeRam' } },
  },
  [host],
);

/** A guest whose CPU and memory grow by the given amounts. */
function growth(name, cpu, ram, more = {}) {
  const before = { data: { host: 'h', name, cpu: 5, ram: 5 } };
  const after = { ...before.data, cpu: 5 + cpu, ram: 5 + ram };
  const desired = { kind: guest, namespace: 'prod', id: `h/${name}`, data: after };
  return { desired, outcome: 'changed', before, after, ...more };
}
async function order(free, changes) {
  const { ordered, rejected } = await orderWrites(
    changes,
    async (_, { remainder }) => free[remainder] ?? 0,
  );
  return [
    ...ordered.map(({ after }) => after['name']),
    ...rejected.map(({ error }) => error.message),
  ];
}

/** With one free CPU and no free memory, these fit only in reverse order. */
const tight = [growth('a', 1, 0), growth('b', -1, 1), growth('c', 1, -1)];

describe('the order of writes', () => {
  it('exchanges resources before the spare capacity is taken', async () => {
    expect(await order({ freeCpu: 1 }, tight)).toEqual(['c', 'b', 'a']);
  });

  it('keeps a record behind the one whose unique value it takes', async () => {
    const changes = [growth('a', 1, 0), growth('b', 0, 0, { follows: 'guest prod/h/a' })];
    expect(await order({ freeCpu: 1 }, changes)).toEqual(['a', 'b']);
  });

  it('rejects changes that fit only separately', async () => {
    expect(await order({ freeCpu: 3 }, [growth('a', 2, 0), growth('b', 2, 0)])).toEqual([
      'a',
      'the change of cpu needs 2 of freeCpu, but host h would have only 1',
    ]);
  });

  it('is the same in an undo', async () => {
    const changed = tight.map(({ before, after }) => ({
      kind: 'guest',
      id: after.name,
      before: { data: after },
      now: before,
    }));
    const plan = planUndo(changed as never, new Map(Object.entries({ host, guest })));
    let free = [1, 0];
    const done: string[] = [];
    await executeUndoPlan(plan, async ({ id, before }) => {
      const next = ['cpu', 'ram'].map((name, at) => free[at]! + 5 - Number(before?.data[name]));
      if (Math.min(...next) < 0)
        return new MetadError('RULE_VIOLATED', 'full', { rule: 'capacity' });
      free = next;
      done.push(id);
      return null;
    });
    expect(done).toEqual(['c', 'b', 'a']);
  });
});
