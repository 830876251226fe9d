import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { addsNoData } from './command-effect.js';

const written = {
  kind: 'job',
  about: 'Jobs',
  key: ['name'],
  ttl: 'required',
  commands: { PingJob: { event: 'JobPinged' }, EndJob: { effect: 'delete', event: 'JobEnded' } },
};

it.each([
  ['PatchJob', true],
  ['EndJob', true],
  ['PingJob', false],
])('says of %s that it adds no data: %s', (command, expected) => {
  const log = Object.assign(new StateMachineHarness(BUILT_IN_KINDS), { level: 11 });
  log.kinds({ type: 'ApplyKind', written });
  log.send('PutJob', { name: 'a', ttlMs: 5_000 });
  const request = { commandId: log.freshId(), data: { name: 'a' } };
  const predicted = log.machine.dryRun('prod', command, request, log.stamp());
  expect(addsNoData({ grows: command !== 'EndJob' }, predicted)).toBe(expected);
});
