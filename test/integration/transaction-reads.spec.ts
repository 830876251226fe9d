import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { parseWatchFilter } from '@metad/kinds/queries';
import { AdminRouter } from '../../src/admin/admin-router.js';
import { ReplicaOperations } from '../../src/admin/replica.operations.js';
import { KnownKinds } from '../../src/consensus/state/known-kinds.js';
import { RemotePartitions } from '../../src/consensus/replicas/remote-partitions.js';
import {
  TransactionBarrier,
  transactionReadWaitMs,
} from '../../src/consensus/transactions/transaction-barrier.js';
import { InMemoryRecordLookup, SnapshotBarrier } from '@metad/reads';
import { LocalReadBarrier } from '../../src/query/local/local-read-barrier.js';
import { createQueryService } from '../../src/query/testing/create-query-service.js';
import { AT_HOME, PartitionWithParts } from '../fixtures/open-parts.js';
import { spreadMap } from '../../src/query/testing/spread-map.js';

const place = (cell, tenantId = 'acme') => ({ command: 'PlaceTenant', data: { tenantId, cell } });
const filterOf = (filter) => parseWatchFilter('prod', filter, new KnownKinds());

/** Connects the read side to one partition, in which the tenant acme is in the cell `old`. */
function createNode(isLocal = true) {
  const clock = new ManualClock();
  const log = new PartitionWithParts();
  log.send('PlaceTenant', place('old').data);
  const { machines } = log;
  const applied = () => log.machine.appliedIndex();
  /** Runs after the leader has chosen a read index, and before the reader receives it. */
  const hooks = { whileConfirming: () => undefined };
  const readIndex = async () => {
    const index = applied();
    hooks.whileConfirming();
    return index;
  };
  const node = { appliedIndex: applied, leaderOf: () => 'n1' };
  const consensus = { node, readIndex, linearize: readIndex, reach: async () => undefined };
  const directory = {
    map: () => ({ ...spreadMap(() => 1)(), partitions: () => [1] }),
    cluster: () => ({ incarnation: 'abc' }),
  };
  const atReplica = { isLocal: () => true };
  const local = new TransactionBarrier(consensus, machines, atReplica, null, clock);
  const peer = new ReplicaOperations(node, atReplica, null, null, null, local);
  const router = new AdminRouter();
  router.register(peer);
  const peerCalls = [];
  const locator = {
    isLocal: () => false,
    noteLeader: () => undefined,
    askEach: async (partitions) =>
      new Map([[1, (await peer.readIndexes({ partitions })).items[0]]]),
    runOnReplica: (_partition, [noun, operation, body]) => {
      peerCalls.push(JSON.parse(JSON.stringify(body)));
      return router.execute(noun, operation, peerCalls.at(-1), { via: 'node' });
    },
  };
  const remote = new RemotePartitions(null, locator, null, null, { hints: () => '' }, {}, clock);
  const barrier = isLocal ? local : new TransactionBarrier(null, null, locator, remote, clock);
  /** The tables are never further than a list has waited for. */
  const at = new Map();
  const tables = {
    select: async () => ({ rows: [], at }),
    waitUntilOpened: () => undefined,
    awaitAbsorbed: async (_projection, partition, index) => void at.set(partition, index),
    writtenIndex: () => 0,
    lagMs: () => 0,
  };
  const service = createQueryService(
    new KnownKinds(),
    new InMemoryRecordLookup((partition) => machines.user(partition), directory),
    new LocalReadBarrier(consensus, directory, clock, { lagMs: () => 0 }, barrier),
    tables,
  );
  /** Returns the reply or error of a read as JSON, or `waiting`. */
  const answerOf = (read) =>
    Promise.race([
      read.then(
        (reply) => JSON.stringify(reply).replaceAll('\\', ''),
        (error) => JSON.stringify(error.toBody()),
      ),
      clock.advance(0).then(() => 'waiting'),
    ]);
  return { log, clock, hooks, service, barrier, answerOf, peerCalls };
}

describe.each([
  ['on this node', (service, request) => service.execute('prod', 'GetTenant', request)],
  ['for a peer', (service, request) => service.lookUpLocally(1, 'prod', 'GetTenant', request)],
])('a lookup %s', (_where, lookUp) => {
  const params = { tenantId: 'acme' };

  it.each([
    ['commitPart', '"cell":"new"', {}],
    ['commitPart', '"cell":"new"', AT_HOME],
    ['abortPart', '"cell":"old"', {}],
  ])('waits for the part that changes its record: %s', async (resolve, expected, more) => {
    const { log, service, answerOf } = createNode();
    const part = log.prepare(place('new'), more);
    const read = lookUp(service, { params });
    expect(await answerOf(read)).toBe('waiting');
    log[resolve](part);
    log.prepare(place('later'));
    expect(await answerOf(read)).toContain(expected);
  });

  it.each([
    ['only reads the record', { command: 'get', data: { kind: 'tenant', id: 'acme' } }, {}],
    ['changes another record', place('new', 'other'), {}],
    ['is in another namespace', place('new'), { namespace: 'test' }],
  ])('does not wait for a part that %s', async (_why, step, more) => {
    const { log, service, answerOf } = createNode();
    log.prepare(step, more);
    expect(await answerOf(lookUp(service, { params }))).toContain('"cell":"old"');
  });

  it('does not wait for a part after its read index, or with a weaker consistency', async () => {
    const { log, hooks, service, answerOf } = createNode();
    hooks.whileConfirming = () => log.prepare(place('new'));
    for (const consistency of ['linearizable', 'any']) {
      expect(await answerOf(lookUp(service, { params, consistency }))).toContain('"cell":"old"');
    }
  });

  it('fails with the transaction and its coordinator if the part stays open', async () => {
    const { log, clock, service, answerOf } = createNode();
    log.prepare(place('new'), { commandId: 'stuck' });
    const read = lookUp(service, { params });
    expect(await answerOf(read)).toBe('waiting');
    await clock.advance(transactionReadWaitMs);
    await expect(read).rejects.toMatchObject({
      code: 'POSITION_NOT_REACHED',
      message: expect.stringMatching(/transaction stuck, which partition 7 coordinates; set/),
      details: { partition: 1, limit: 'transactionWait' },
    });
  });
});

describe('the lookup of an outcome', () => {
  it('waits for the decision, and needs no key', async () => {
    const { log, service, answerOf } = createNode();
    const commandId = log.freshId();
    const part = log.prepare(place('new'), { ...AT_HOME, commandId });
    const read = service.execute('prod', 'GetCommandOutcome', { params: { commandId } });
    expect(await answerOf(read)).toBe('waiting');
    log.commitPart(part);
    expect(await answerOf(read)).toContain('"outcome":"applied"');
  });
});

describe.each([
  ['with a replica', true],
  ['without a replica', false],
])('a node %s', (_which, isLocal) => {
  it.each(['prod', '_all'])('lists %s only after its open parts', async (namespace) => {
    const { log, service, answerOf } = createNode(isLocal);
    const [first, second] = [log.prepare(place('new')), log.prepare(place('new', 'other'))];
    const read = service.execute(namespace, 'ListTenants', {});
    expect(await answerOf(service.execute('test', 'ListTenants', {}))).toContain('"items"');
    log.commitPart(first);
    expect(await answerOf(read)).toBe('waiting');
    const committed = log.commitPart(second);
    log.prepare(place('later'));
    expect(await answerOf(read)).toMatch(new RegExp(`m1.abc.1.[${committed}-9]`));
  });

  const since = '2026-01-01T00:00:00Z';
  // Only a node with a replica can test the values that a part writes.
  it.each([
    ['ListResources', {}, false],
    ['ListServices', {}, false],
    ['ListShards', {}, false],
    ['ListRoutes', {}, false],
    ['ListTenants', { cell: 'old' }, true],
    ['ListTenants', { cell: 'new' }, true],
    ['ListTenants', { cell: 'third' }, !isLocal],
    ['Browse', { kind: 'resource' }, false],
    ['Browse', { kind: 'tenant', id: 'ac' }, true],
    ['Browse', { kind: 'tenant', selector: '!tier' }, true],
    ['Browse', { kind: 'tenant', selector: 'tier=gold' }, !isLocal],
    ['CountBy', { kind: 'resource', field: 'node' }, false],
    ['CountBy', { kind: 'tenant', field: 'cell', where: { cell: 'old' } }, true],
    ['CountBy', { kind: 'tenant', field: 'cell', where: { cell: 'third' } }, !isLocal],
    ['Facets', { kind: 'resource' }, false],
    ['Facets', { kind: 'tenant' }, true],
    ['GetHistory', { kind: 'tenant', id: 'acme' }, true],
    ['GetHistory', { kind: 'tenant', id: 'ac' }, false],
    ['GetAsOf', { kind: 'tenant', id: 'acme', at: since }, true],
    ['ChangedSince', { since }, true],
    ['ChangedSince', { since, kind: 'resource' }, false],
    ['BatchesSince', { since, kind: 'resource' }, true],
  ])('delays %s %j while a tenant moves: %s', async (query, params, waits) => {
    const { log, service, answerOf } = createNode(isLocal);
    log.prepare(place('new'));
    const answer = await answerOf(service.execute('prod', query, { params }));
    expect(answer).toMatch(waits ? /^waiting$/ : /"items"/);
  });

  it.each([
    ['ListTenants', { cell: 'old' }, 'EvictTenant', { tenantId: 'acme' }],
    ['ListResources', { tenantId: 'acme' }, 'AssignResource', { resourceId: 'db', node: 'a' }],
    [
      'ListInstances',
      { service: 'api' },
      'RegisterInstance',
      { instanceId: 'a', address: 'a', port: 1, ttlMs: 9_000 },
    ],
    [
      'ListRoutes',
      { table: 'edge' },
      'PutRoute',
      { routeId: 'a', match: {}, targets: [{ backend: 'a', weight: 1 }] },
    ],
  ])('delays %s %j for %s', async (query, params, command, data) => {
    const { log, service, answerOf } = createNode(isLocal);
    const { cell: _cell, ...key } = params;
    log.prepare({ command, data: { ...key, ...data } });
    expect(await answerOf(service.execute('prod', query, { params }))).toBe('waiting');
  });

  it('does not delay the list of another partition key', async () => {
    const { log, service, answerOf } = createNode(isLocal);
    log.prepare({
      command: 'AssignResource',
      data: { tenantId: 'acme', resourceId: 'db', node: 'a' },
    });
    const read = service.execute('prod', 'ListResources', { params: { tenantId: 'other' } });
    expect(await answerOf(read)).toContain('"items"');
  });

  it.each([
    [{ kind: 'resource' }, false],
    [{ kind: 'tenant', id: 'other' }, false],
    [{ kind: 'tenant', id: 'acme' }, true],
    [{ tenantId: 'acme' }, true],
    [{ cell: 'old' }, true],
    [{ cell: 'third' }, !isLocal],
  ])('delays the snapshot of %j while a tenant moves: %s', async (filter, waits) => {
    const { log, barrier, answerOf } = createNode(isLocal);
    log.prepare(place('new'));
    const source = { isLocal: () => false, raiseHead: () => undefined };
    const wait = new SnapshotBarrier(null, barrier, source).wait([1], filterOf(filter));
    expect(await answerOf(wait.then(() => true))).toBe(waits ? 'waiting' : 'true');
  });

  it('lists a part that is committed just after the read index', async () => {
    const { log, hooks, service, answerOf } = createNode(isLocal);
    const part = log.prepare(place('new'));
    hooks.whileConfirming = () => log.commitPart(part);
    const answer = await answerOf(service.execute('prod', 'ListTenants', {}));
    expect(answer).toContain(`m1.abc.1.${part + 1}`);
  });

  it('takes the snapshot of a linearizable watch after the commit', async () => {
    const { log, barrier, answerOf } = createNode(isLocal);
    const part = log.prepare(place('new'));
    let head = 0;
    const advance = (_partition, index) => void (head = index);
    const source = { isLocal: () => isLocal, raiseHead: advance };
    const wait = new SnapshotBarrier({ reach: advance }, barrier, source).wait([1], filterOf({}));
    const read = wait.then(() => head);
    expect(await answerOf(read)).toBe('waiting');
    const committed = log.commitPart(part);
    expect(await read).toBe(committed);
  });
});
