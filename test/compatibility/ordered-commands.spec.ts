import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { createTransactingNodes, put, transaction } from '../fixtures/transacting-nodes.js';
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

function recordBarriers() {
  const harness = new StateMachineHarness(BUILT_IN_KINDS);
  harness.level = 10;
  const [first, second, third, barrierId] = Array.from({ length: 4 }, () => harness.freshId());
  const send = (commandId, options = {}) => {
    const data = { tenantId: 'acme', cell: commandId };
    const { status, duplicate, outcome } = harness.send('PlaceTenant', data, {
      commandId,
      ...options,
    });
    return status ?? (duplicate ? 'duplicate' : (outcome.rejection?.code ?? 'applied'));
  };
  const results = [
    send(second),
    send(second, { after: [first], barrierId }),
    send(third, { after: [second, barrierId] }),
    send(first),
    send(second, { after: [first], barrierId }),
    send(third, { after: [second, barrierId] }),
    send(barrierId),
  ];
  const entries = harness.entries.map(({ data }) => Buffer.from(data).toString('base64'));
  return { entries, results, digest: harness.replay().digest() };
}

async function recordTransactions() {
  const { shared, send, peerCalls, node } = createTransactingNodes();
  shared.featureLevel = 10;
  const harness = new StateMachineHarness(BUILT_IN_KINDS);
  const [first, second, third, barrierId] = Array.from({ length: 4 }, () => harness.freshId());
  const behind = (commandId, partition) => ({ afterInPartitions: [{ commandId, partition }] });
  const replies = [
    await send(put('a-3'), { commandId: first }),
    await send(transaction(put('b-1'), put('a-3')), {
      commandId: second,
      barrierId,
      ...behind(first, 3),
    }),
    await send(put('c-2'), { commandId: third, ...behind(barrierId, 1) }),
  ];
  expect(replies.map(({ outcome }) => outcome)).toEqual(['applied', 'applied', 'applied']);
  return { peerCalls, digests: [1, 2, 3].map((partition) => node(partition).machine.digest()) };
}

it('keeps the entries, results and messages of barriers and of predecessors in other partitions', async () => {
  const recorded = { barriers: recordBarriers(), transactions: await recordTransactions() };
  expect(recorded.barriers.results).toEqual([
    'applied',
    'early',
    'early',
    'applied',
    'duplicate',
    'applied',
    'COMMAND_ID_REUSED',
  ]);
  expect(recorded).toEqual(await readGoldenJson('ordered-commands', 10, () => recorded));
});
