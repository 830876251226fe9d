import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { nodeReportSchema } from '@metad/contract/node-report';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { AdminRouter } from '../../src/admin/admin-router.js';
import { ReplicaOperations } from '../../src/admin/replica.operations.js';
import { HistoryInspector } from '../../src/admin/retention/history-inspector.js';
import { TransactionBarrier } from '../../src/consensus/transactions/transaction-barrier.js';
import { PartitionWithParts } from '../fixtures/open-parts.js';
import { readGoldenJson } from './released-files.js';

// Each golden file holds the calls that a release added or extended for reading from another
// node's replica. The replica has two erasures and the open part of a transaction.

const erased = { namespace: 'old', kind: 'tenant', key: 'acme' };
const calls = [
  { operation: 'retention.erasures', body: { partition: 1 } },
  { operation: 'retention.plan-erasure', body: { partition: 1, scope: erased } },
  { operation: 'replica.read-index', body: { partitions: [1], waitMs: 500 } },
  { operation: 'replica.list-index', body: { partition: 1, index: 3, namespace: 'other' } },
  { operation: 'replica.list-index', body: { partition: 1, index: 3, namespace: null } },
];
const scopedCalls = [
  { kind: 'tenant', id: null, partitionKeys: null },
  { kind: 'resource' },
  { kind: 'tenant', id: 'acme' },
  { kind: 'tenant', id: 'other' },
  { partitionKeys: ['tenants/acme/resources'] },
  { partitionKeys: ['tenants/other/resources'] },
].map((scope) => ({
  operation: 'replica.list-index',
  body: { partition: 1, index: 3, namespace: 'prod', ...scope },
}));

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
  router.register(new ReplicaOperations(node, locator, null, null, null, barrier));
  router.register(new HistoryInspector(log.machines, consensus, locator, null, null, clock));

  const [reply] = await Promise.all([
    router.execute(...operation.split('.'), body, { via: 'node' }),
    clock.advance(0).then(() => log.commitPart(part)),
  ]);
  return { operation, body, reply };
}

it.each([
  [4, calls],
  [5, scopedCalls],
])('answers the calls of feature level %i as its release does', async (level, added) => {
  const golden = await readGoldenJson('peer-calls', level, () => Promise.all(added.map(answer)));
  expect(await Promise.all(golden.map(answer))).toMatchObject(golden);
});

it('reads the waiting records in the status report of a node of release 0.5', async () => {
  const record = { namespace: 'prod', id: 'd' };
  const oldest = { ...record, awaits: '_children', since: 1_000_000, waitedMs: 5_000 };
  const waits = await readGoldenJson('reported-waits', 5, () => [
    { kind: 'drive', oldest, failing: record, unchecked: null },
    { kind: 'folder', oldest: null, failing: null, unchecked: 'no database' },
  ]);
  expect(nodeReportSchema.shape.facts.shape.waits.parse(waits)).toMatchObject(waits);
});
