import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { AdminRouter } from '../../src/admin/admin-router.js';
import { ReplicaOperations } from '../../src/admin/replica.operations.js';
import { HistoryInspector } from '../../src/admin/retention/history-inspector.js';
import { TransactionBarrier } from '../../src/consensus/transactions/transaction-barrier.js';
import { PartitionWithParts } from '../fixtures/open-parts.js';
import { readGoldenJson } from './released-files.js';

// The golden file holds the calls that release 0.4 added or extended for reading from another
// node's replica. The replica has two erasures and the open part of a transaction.

const erased = { namespace: 'old', kind: 'tenant', key: 'acme' };
const calls = [
  { operation: 'retention.erasures', body: { partition: 1 } },
  { operation: 'retention.plan-erasure', body: { partition: 1, scope: erased } },
  { operation: 'replica.read-index', body: { partitions: [1], waitMs: 500 } },
  { operation: 'replica.list-index', body: { partition: 1, index: 3, namespace: 'other' } },
  { operation: 'replica.list-index', body: { partition: 1, index: 3, namespace: null } },
];

/** Answers one call. The part is committed after the call has arrived. */
async function answer({ operation, body }) {
  const clock = new ManualClock();
  const log = new PartitionWithParts();
  for (const scope of [erased, { namespace: 'gone' }])
    log.commit(encodeJsonLogEntry('erase', log.stamp(), { scope, now: false }));
  const part = log.prepare({ command: 'PlaceTenant', data: { tenantId: 'acme', cell: 'eu-1' } });

  const node = { appliedIndex: () => log.machine.appliedIndex(), leaderOf: () => 'n1' };
  const consensus = { node, linearize: async () => node.appliedIndex() };
  const locator = { isLocal: () => true, requireStarted: () => undefined };
  const barrier = new TransactionBarrier(consensus, log.machines, locator, null, clock);
  const router = new AdminRouter();
  router.register(new ReplicaOperations(node, locator, null, null, null, null, barrier));
  router.register(new HistoryInspector(log.machines, consensus, locator, null, null, clock));

  const [reply] = await Promise.all([
    router.execute(...operation.split('.'), body, { via: 'node' }),
    clock.advance(0).then(() => log.commitPart(part)),
  ]);
  return { operation, body, reply };
}

it('answers the calls of a node of release 0.4 as that release does', async () => {
  const golden = await readGoldenJson('peer-calls', 4, () => Promise.all(calls.map(answer)));
  expect(await Promise.all(golden.map(answer))).toMatchObject(golden);
});
