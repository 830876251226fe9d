import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

it('keeps the entries and the results of commands with the field after', async () => {
  const harness = new StateMachineHarness(BUILT_IN_KINDS);
  harness.level = 9;
  const [first, second, third] = [harness.freshId(), harness.freshId(), harness.freshId()];
  const send = (commandId, after, options = {}) => {
    const data = { tenantId: 'acme', cell: commandId };
    const result = harness.send('PlaceTenant', data, { commandId, after, ...options });
    return result.status ?? (result.duplicate ? 'duplicate' : result.outcome.accepted);
  };
  const results = [
    send(second, [first]),
    send(first, undefined, { expect: { exists: true } }),
    send(third, [first, second]),
    send(second, [first], { namespace: 'other' }),
    send(second, [first]),
    send(second, [third]),
    send(third, [first, second]),
  ];
  expect(results).toEqual(['early', false, 'early', 'early', true, 'duplicate', true]);
  const entries = harness.entries.map(({ data }) => Buffer.from(data).toString('base64'));
  const recorded = { entries, results, digest: harness.replay().digest() };
  expect(recorded).toEqual(await readGoldenJson('ordered-commands', 9, () => recorded));
});
