import { expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import { toApiRecordBody } from '@metad/state-machine';
import { applyResultToError, partitionWith } from '@metad/state-machine/testing';
import { buildRevertRequest } from './changed-record.js';
import { executeUndoPlan } from './execute-plan.js';
import { planUndo } from './plan.js';
import { selectReverts } from './select-reverts.js';

const amount = { type: 'integer', min: 0 };
const CELL = {
  kind: 'cell',
  about: 'Cells',
  key: ['name'],
  fields: { size: amount, free: { type: 'integer', remainderOf: 'size' } },
};
const SHOP = {
  kind: 'shop',
  about: 'Shops',
  key: ['name'],
  references: [{ kind: 'cell', by: ['cell'] }],
  fields: { cell: { type: 'id' }, size: { ...amount, consumes: 'cell.free' } },
};

/** Fills cells to 97%, and moves each shop up to `times` times to a random cell that has room. */
function moveShops({ cells, times }) {
  const { below } = seededRandom(1);
  const log = Object.assign(partitionWith(CELL, SHOP), { level: 7, isGathered: true });
  const shops = [];
  const free = Array.from({ length: cells }, (_, cell) => {
    log.send('PutCell', { name: `c${cell}`, size: 1_000 });
    for (let left = 970; left > 0; left -= shops.at(-1).size) {
      const shop = { name: `s${shops.length}`, size: Math.min(left, 1 + below(160)) };
      log.send('PutShop', { ...shop, cell: `c${cell}` });
      shops.push({ ...shop, cell, moves: 0 });
    }
    return 30;
  });
  const read = () =>
    shops.map(({ name }) => toApiRecordBody(log.machine.lookup('shop', 'prod', name)));
  const before = read();
  for (let attempt = 0; attempt < 30 * shops.length; attempt += 1) {
    const [shop, cell] = [shops[below(shops.length)], below(cells)];
    if (shop.moves === times || shop.cell === cell || free[cell] < shop.size) continue;
    log.send('PatchShop', { name: shop.name, cell: `c${cell}` });
    free[shop.cell] += shop.size;
    free[cell] -= shop.size;
    Object.assign(shop, { cell, moves: shop.moves + 1 });
  }
  return { log, before, read };
}

it.each([
  { cells: 40, times: 1, stepsMax: 1 },
  { cells: 100, times: 3, stepsMax: 128 },
])('undoes moves between nearly full cells: %j', async (options) => {
  const { log, before, read } = moveShops(options);
  const sender = (run) => async (request) => {
    const { namespace: _, ...body } = buildRevertRequest(request);
    const result = run(request.steps.length > 1 ? 'Transaction' : 'SetRecord', body);
    return result.outcome.accepted ? null : applyResultToError(result);
  };
  const commandId = '00000000-0000-4000-8000-ffffffffffff';
  const changed = read().map((now, at) => ({ ...now, before: before[at], now, last: {} }));
  const kinds = new Map(log.machine.kinds.declarations.map((one) => [one.kind, one]));
  const plan = await planUndo(selectReverts(changed, kinds), [], {
    readRemainder: async ({ id }) => log.machine.lookup('cell', 'prod', id).value.free,
    dryRun: sender((name, body) =>
      log.machine.dryRun('prod', name, { commandId, ...body }, log.stamp()),
    ),
    listChildren: async () => [],
  });
  expect(plan.rounds.flat().filter(({ steps }) => steps.length > options.stepsMax)).toEqual([]);
  expect(plan.conflicts[0]?.reason).toBeUndefined();
  expect(plan.reverts.length).toBeGreaterThan(128);
  const send = sender((name, { data, ...envelope }) => log.send(name, data, envelope));
  expect(await executeUndoPlan(plan, send)).toEqual([]);
  expect(read().map(({ data }) => data)).toEqual(before.map(({ data }) => data));
});
