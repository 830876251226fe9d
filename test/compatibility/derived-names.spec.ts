import { expect, it } from '@jest/globals';
import { machine, partitionWith, reservation, workload } from '@metad/state-machine/testing';
import {
  isRemovedColumn,
  keepRemovedColumns,
} from '../../libs/projection/src/views/view-columns.js';
import { KnownKinds } from '../../src/consensus/state/known-kinds.js';
import { listProjectionDefinitions } from '../../src/projection/projection-definition-provider.js';
import { CASCADING_KINDS } from './level-5-scenarios.js';
import { readGoldenJson } from './released-files.js';

// The golden file holds declarations with managed fields, and the commands, events and SQL columns
// that metad derives from them. A later release may add names, but must keep these.

function namesOf(declarations) {
  const known = new KnownKinds();
  known.learn(partitionWith(...declarations).machine);
  const projections = listProjectionDefinitions(known);
  return declarations.flatMap(({ kind }) => {
    const { commands, events } = known.registry.kind(kind).declaration;
    const { tables } = projections.find(({ name }) => name === kind);
    return [
      ...Object.keys(commands).map((name) => `command ${name}`),
      ...Object.keys(events).map((name) => `event ${name}`),
      ...tables.flatMap((table) =>
        table.columns.map(({ name, type }) => `column ${table.name}.${name} ${type}`),
      ),
    ];
  });
}

it.each([
  [4, [machine, reservation, workload]],
  [5, CASCADING_KINDS],
])(
  'keeps the names that feature level %i derives from a declaration',
  async (level, declarations) => {
    const golden = await readGoldenJson('derived-names', level, () => ({
      declarations,
      names: namesOf(declarations),
    }));
    expect(namesOf(golden.declarations)).toEqual(expect.arrayContaining(golden.names));
  },
);

it('recognizes the removed columns that release 0.5 keeps in a view', async () => {
  const columns = await readGoldenJson('removed-columns', 5, async () => {
    const shape = { name: 'disk', columns: [{ name: 'size', type: 'text' }] };
    const shown = ['size', 'gb'].map((name) => ({ name, type: 'bigint' }));
    return (await keepRemovedColumns({ run: async () => undefined }, shape, shown)).columns;
  });
  expect(columns.filter(isRemovedColumn).map(({ name }) => name)).toEqual([
    'size (removed 1)',
    'gb',
  ]);
});
