import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const integer = (value) => ({ type: 'integer', default: value });
const rules = (port) => ({ type: 'list', of: { type: 'object', fields: { port } } });
const STEPS = [
  { price: integer(1), rules: rules(integer(80)) },
  { price: integer(3), rules: rules(integer(80)) },
  { price: integer(5), rules: rules({ type: 'integer', optional: true }) },
];

/** Applies each step at its level, and returns the kind of a state machine that is restored from a snapshot. */
async function kindAt(...levels) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  for (const [at, fields] of STEPS.entries()) {
    const level = (log.level = levels[at]);
    const written = { kind: 'site', about: 'Sites', key: ['name'], fields };
    log.kinds({ type: 'ApplyKind', written }, level);
    for (let now = log.machine.kinds; now.find('site')?.next; now = log.machine.kinds) {
      const { generation } = now;
      log.kinds({ type: 'SettleKind', kind: 'site', generation, refused: null }, level);
    }
  }
  return (await log.restored()).kinds.find('site');
}

it('remembers no default at level 9', async () => {
  expect(await kindAt(9, 9, 9)).not.toHaveProperty('defaultHistory');
});

it('remembers the first defaults at level 10, and whether it has seen every change', async () => {
  const kinds = { complete: await kindAt(9, 10, 10), incomplete: await kindAt(9, 9, 10) };
  expect(kinds).toEqual(await readGoldenJson('default-history', 10, () => kinds));
  expect(kinds).toMatchObject({
    complete: { defaultHistory: { isComplete: true, replaced: [{ value: 1 }, { value: 80 }] } },
    incomplete: { defaultHistory: { isComplete: false, replaced: [{ value: 3 }, { value: 80 }] } },
  });
});
