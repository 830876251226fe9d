import { expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { checkChangingRecords } from './record-check.js';

const integer = { type: 'integer', min: 0 };
const fields = { slots: integer, free: { type: 'integer', remainderOf: 'slots' } };
const cell = parseKindDeclaration({ kind: 'cell', about: 'Cells', key: ['name'], fields }, []);
const references = [{ kind: 'cell', by: ['cell'] }];
const versionOf = (more) => {
  const written = { kind: 'site', about: 'Sites', key: ['name'], references, ...more };
  written.fields = { cell: { type: 'id' } };
  return { written, declaration: parseKindDeclaration(written, []) };
};
const site = (name, cell, version) => ({ kind: 'site', version, data: { name, cell } });
const target = (name, slots = 1) => ({ kind: 'cell', data: { name, slots, free: slots } });

/** Each reading yields the next list of records, and the last one is repeated. */
async function reasonsOf(readings, { after = {}, isGathered = true } = {}) {
  const change = {
    before: versionOf({}),
    after: versionOf(after),
    ancestors: [],
    consumers: [],
    otherAncestors: [],
    references,
    targets: [cell],
    used: [cell],
    level: 7,
    layout: { isGathered: () => isGathered },
  };
  const read = () =>
    (readings.length > 1 ? readings.shift() : readings[0]).map((one) => ({
      ...one,
      namespace: 'prod',
    }));
  return (await checkChangingRecords(change, read)).blocking.map(({ reason }) => reason);
}

it('reports a dangling reference only if its record has not changed between two readings', async () => {
  expect(await reasonsOf([[site('s', 'a', 1)], [site('s', 'b', 2), target('b')]])).toEqual([]);
  expect(await reasonsOf([[site('s', 'a', 1)], [site('s', 'a', 3)]])).toEqual([]);
  expect(await reasonsOf([[site('s', 'a', 1)]])).toEqual([expect.stringContaining('cell a')]);
});

it('predicts what blocks consuming through a reference, in the layout of the cluster', async () => {
  const after = { consumes: 'cell.free' };
  const records = [site('s', 'a', 1), site('t', 'a', 2)];
  expect(await reasonsOf([[...records, target('a', 2)]], { after })).toEqual([]);
  expect(await reasonsOf([[...records, target('a')]], { after })).toEqual([
    'cell a would have free -1',
  ]);
  const spread = await reasonsOf([[records[0], target('a')]], { after, isGathered: false });
  expect(spread).toEqual([expect.stringContaining('prod is spread')]);
});
