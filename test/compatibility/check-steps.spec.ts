import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

// Snapshots store the messages of rejections, so a message changes only with the feature level.

function messagesAt(level) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = level;
  log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu' });
  return [
    ['gone', { exists: true }],
    ['gone', { version: 7 }],
    ['acme', { absent: true }],
    ['acme', { cell: 'us' }],
  ].map(([id, condition]) => {
    const commands = [{ command: 'check', data: { kind: 'tenant', id }, expect: condition }];
    return log.send('Batch', { commands }).outcome.rejection.message;
  });
}

it('names the record of a failed check step from level 6 on', async () => {
  const messages = messagesAt(6);
  expect(messagesAt(5)[0]).toBe('commands.0 (check): there is no such record');
  expect(messages[0]).toBe('commands.0 (check): tenant gone: there is no such record');
  expect(messages).toEqual(await readGoldenJson('check-steps', 6, () => messages));
});
