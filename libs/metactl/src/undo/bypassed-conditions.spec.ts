import { expect, it } from '@jest/globals';
import { partitionWith } from '@metad/state-machine/testing';
import { describeBypassedConditions } from './bypassed-conditions.js';

const [cell, shop] = partitionWith(
  {
    kind: 'cell',
    about: 'Cells',
    key: ['name'],
    fields: { size: { type: 'integer', min: 0 }, free: { type: 'integer', remainderOf: 'size' } },
  },
  {
    kind: 'shop',
    about: 'Shops',
    key: ['name'],
    references: [
      {
        kind: 'cell',
        by: ['cell'],
        whenSet: { roomy: { rule: 'target.free > 5', message: 'no' } },
      },
    ],
    fields: { cell: { type: 'id' } },
  },
).machine.kinds.declarations.filter(({ kind }) => ['cell', 'shop'].includes(kind));

function writeOf(kind, id, before, after) {
  const record = { kind: kind.kind, namespace: 'prod', id };
  return { ...record, kind, record, before, after };
}
const moveOf = (name) => writeOf(shop, name, { name, cell: 'b' }, { name, cell: 'a' });
const warningsFor = (writes) =>
  describeBypassedConditions(
    { rounds: [writes.map((write) => ({ steps: [{ write }] }))] },
    async () => ({ kind: cell, data: { name: 'a', size: 1, free: 1 } }),
  );

it('lists the first bypassed conditions, and counts all', async () => {
  const warnings = await warningsFor(Array.from({ length: 12 }, (_, n) => moveOf(`s${n}`)));
  expect(warnings.slice(9)).toEqual([
    'warning: the undo of shop prod/s9 bypasses the condition roomy (cell a: no)',
    'warning: the undo bypasses 12 conditions in all',
  ]);
});

it('names a condition that it cannot check, because the undo changes what that reads', async () => {
  const resizing = writeOf(cell, 'a', { name: 'a', size: 1 }, { name: 'a', size: 2 });
  expect(await warningsFor([resizing, moveOf('s')])).toEqual([
    'warning: the undo of shop prod/s may bypass the condition roomy, which reads a managed field of cell a',
  ]);
});
