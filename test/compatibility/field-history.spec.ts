import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS, convertPastRecord } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const integer = (value, from?) => ({ type: 'integer', default: value, ...(from && { from }) });
const note = { type: 'text', optional: true };
const STEPS = [
  { fields: { gb: integer(1), note } },
  { fields: { gb: integer(1, 'self.mb / 1024'), mb: integer(1024, 'self.gb * 1024'), note } },
  { fields: { mb: integer(1024), note }, dropped: ['gb'] },
  { fields: { mb: integer(1024) }, dropped: ['gb', 'note'] },
  { fields: { mb: integer(1024) }, dropped: ['gb', 'note'], about: 'Disks' },
];

/** Applies the steps, and returns the kinds of a state machine that is restored from a snapshot. */
async function kindsAt(level) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = level;
  for (const step of STEPS) {
    const written = { kind: 'volume', about: 'Volumes', key: ['name'], ...step };
    log.kinds({ type: 'ApplyKind', written }, level);
    for (let now = log.machine.kinds; now.find('volume')?.next; now = log.machine.kinds) {
      const { generation } = now;
      log.kinds({ type: 'SettleKind', kind: 'volume', generation, refused: null }, level);
    }
  }
  return (await log.restored()).kinds;
}

it('remembers no change of the fields at level 5', async () => {
  expect((await kindsAt(5)).find('volume')).not.toHaveProperty('fieldHistory');
});

it('remembers ended pairs and removed fields at level 6, outside the declaration', async () => {
  const { applied, registry } = await kindsAt(6);
  expect(applied).toEqual(await readGoldenJson('field-history', 6, () => applied));
  const { declaration } = registry.kind('volume')!;
  expect(convertPastRecord(declaration, { gb: 500, note: 'a' })).toMatchObject({
    data: { mb: 512_000 },
    unknown: [],
  });
  const earlier = (await kindsAt(5)).registry.kind('volume')!.declaration;
  expect(JSON.stringify(declaration)).toBe(JSON.stringify(earlier));
});
