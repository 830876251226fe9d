import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const zone = { type: 'text', optional: true };
const pair = {
  zone: { ...zone, from: 'self.zones[0]' },
  zones: { type: 'list', from: '[self.zone]' },
};

function start(level, fields) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = level;
  const propose = (next) =>
    log.kinds({
      type: 'ApplyKind',
      written: { kind: 'disk', about: 'A disk', key: ['name'], fields: next },
    });
  const send = (command, data) =>
    log.send(command, data).outcome.rejection?.message ??
    log.machine.lookup('disk', 'prod', 'd').value;
  propose(fields);
  return { log, propose, send };
}

/** Returns the stored record or the rejection after each way in which `zone` can be absent. */
function outcomesAt(level) {
  const name = 'd';
  const paired = () => start(level, pair);
  const pending = start(level, { zone });
  pending.propose(pair);
  const existing = start(level, { zone });
  existing.send('PutDisk', { name });
  existing.propose(pair);
  existing.log.settleKinds();
  return {
    olderPut: paired().send('PutDisk', { name }),
    newerPut: paired().send('PutDisk', { name, zones: [] }),
    setRecord: paired().send('SetRecord', { kind: 'disk', id: name, data: { name } }),
    duringCheck: pending.send('PutDisk', { name }),
    afterCheck: existing.send('PatchDisk', { name }),
    required: start(level, { ...pair, zone: { ...pair.zone, optional: false } }).send('PutDisk', {
      name,
      zones: [],
    }),
  };
}

const failure = 'zone cannot be computed from zones';

it('rejects an optional field that fails on the default of its partner, at level 5', () => {
  expect(outcomesAt(5)).toEqual({
    olderPut: failure,
    newerPut: failure,
    setRecord: failure,
    duringCheck: `disk d: ${failure}`,
    afterCheck: { name: 'd' },
    required: failure,
  });
});

it('leaves that field absent at level 6', async () => {
  const outcomes = outcomesAt(6);
  expect(outcomes).toMatchObject({ afterCheck: { zones: [] }, required: failure });
  expect(outcomes).toEqual(await readGoldenJson('absent-partners', 6, () => outcomes));
});
