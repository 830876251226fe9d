import 'reflect-metadata';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { CommandBus, CqrsModule } from '@nestjs/cqrs';
import { Test } from '@nestjs/testing';
import { getPrefixPartitionKey, parseLogPosition, PartitionMap } from '@metad/contract';
import { BUILT_IN_KINDS, validateCommand } from '@metad/kinds/rules';
import {
  MachineKind,
  ReservationKind,
  WorkloadKind,
} from '../../../../test/types/control-plane-kinds.js';
import { MetadataCqrsModule, Transaction } from '../cqrs/index.js';
import { ResourceKind, TenantKind, uuidV7 } from '../index.js';
import { MetadataClientModule } from '../nest/index.js';
import { PartitionKeyHashResolver } from '../routing/partition-key-hash-resolver.js';
import { MemoryMetad } from '../testing/index.js';

const options = {
  namespace: 'prod',
  timeoutMs: 600_000,
  attemptTimeoutMs: 600_000,
  backoff: { baseMs: 1, capMs: 1 },
};
const ids = ['m1', 'm2', 'm3', 'm4'];
const unmet = { code: 'PRECONDITION_FAILED', details: { at: 0 } };

let memory, metad, machines, steps;
beforeEach(async () => {
  memory = new MemoryMetad({
    kinds: [MachineKind, ReservationKind, WorkloadKind],
    gathered: 'none',
  });
  metad = await memory.client(options);
  machines = metad.kind(MachineKind);
  steps = machines.steps;
  await metad.transaction(ids.map((machine) => steps.put({ machine, cpu: 10 })));
});
afterEach(() => memory.close());

const add = (id, cpu) => steps.update(id, (data) => ({ ...data, cpu: data.cpu + cpu }));
async function cpus(more = {}) {
  const { reads } = await metad.transaction(
    ids.map((id) => steps.get(id)),
    more,
  );
  return reads.map(({ data }) => data.cpu);
}

describe('transaction', () => {
  it('adds the positions of all its partitions to the session, unless it is a dry run', async () => {
    const session = metad.newSession();
    const patches = ids.map((machine) => steps.patch({ machine, cpu: 1 }));
    await session.transaction(patches, { dryRun: true });
    expect(session.position()).toBeUndefined();
    const { indexes } = parseLogPosition((await session.transaction(patches)).position);
    expect([...indexes].length).toBeGreaterThan(1);
    expect(parseLogPosition(session.position()).indexes).toEqual(indexes);
  });

  it('reads again after a duplicate, but never writes again', async () => {
    const [reading, writing] = [0, 1].map(() => ({ commandId: uuidV7(Date.now()) }));
    const write = [steps.patch({ machine: 'm1', cpu: 1 }), steps.get('m2')];
    await cpus(reading);
    await metad.transaction(write, writing);
    await machines.patch({ machine: 'm1', cpu: 2 });
    const { outcome, reads } = await metad.transaction(write, writing);
    expect([outcome, reads]).toEqual(['duplicate', undefined]);
    expect(await cpus(reading)).toEqual([2, 10, 10, 10]);
  });

  it.each([
    ['steps must be an array', () => [{ commands: [] }]],
    ['steps.0 must be a step', () => [[Promise.resolve()]]],
    ['steps.1 must be a step', () => [[steps.get('m1'), undefined]]],
    [
      'steps.0.expect.cpu is undefined',
      () => [[{ ...steps.delete('m1'), expect: { cpu: undefined } }]],
    ],
    ['commandId is not possible', () => [[add('m1', 1)], { commandId: uuidV7(0) }]],
    ['namespace test, but would run in prod', () => [[machines.in('test').steps.delete('m1')]]],
    ['batchCommandsMax', () => [Array(1_001).fill(add('m1', 1))]],
  ])('sends nothing after the error "%s"', async (message, argumentsOf) => {
    const { calls } = metad.statistics();
    const error = await metad.transaction(...argumentsOf()).catch((thrown) => thrown);
    expect(error.message.replace(':', '')).toContain(message);
    expect(metad.statistics().calls).toBe(calls);
  });

  it('shares its check of namespaces with batch', async () => {
    await expect(metad.in('test').batch([steps.delete('m1')])).rejects.toThrow('would run in test');
  });

  it('is routed to the partition that the server chooses', () => {
    const map = PartitionMap.withEqualRanges(8);
    const resolver = new PartitionKeyHashResolver([TenantKind, ResourceKind]);
    const partitionOf = ({ key }) => map.ownerOf(getPrefixPartitionKey(key));
    const [tenants, resources] = [TenantKind, ResourceKind].map((kind) => metad.kind(kind).steps);
    for (let at = 0; at < 30; at += 1) {
      const commands = [
        tenants.delete(`a${at}`),
        resources.get(`b${at}/db`),
        tenants.check(`c${at}`, { exists: true }),
      ];
      const data = { commands };
      const { partition } = validateCommand(
        BUILT_IN_KINDS,
        'prod',
        'Transaction',
        { data },
        partitionOf,
      );
      expect(map.ownerOf(resolver.ofCommand('prod', 'Transaction', data))).toBe(partition);
    }
    expect(
      resolver.ofCommand('prod', 'Transaction', { commands: [tenants.get('a'), steps.get('m1')] }),
    ).toBeNull();
  });

  it("is a command of Nest's bus", async () => {
    const app = await Test.createTestingModule({
      imports: [
        CqrsModule.forRoot(),
        MetadataClientModule.forRoot({ ...options, namespace: 'other', ...memory.wire }),
        MetadataCqrsModule.forRoot(),
      ],
    }).compile();
    await app.init();
    const command = new Transaction([add('m1', 1), steps.get('m1')], { namespace: 'prod' });
    expect((await app.get(CommandBus).execute(command)).reads).toMatchObject([
      { data: { cpu: 11 } },
    ]);
    await app.close();
  });
});

describe('an update step', () => {
  it('loses no concurrent change', async () => {
    const transfer = (from) => metad.transaction([add(from, -1), add('m4', 1)]);
    await Promise.all(['m1', 'm2', 'm3', 'm1', 'm2', 'm1'].map(transfer));
    expect(await cpus()).toEqual([7, 8, 9, 16]);
  });

  it('does not retry the conflict of another step', async () => {
    const outdated = steps.check('m2', { version: 999 });
    await expect(metad.transaction([add('m1', 1), outdated])).rejects.toMatchObject({
      code: 'VERSION_CONFLICT',
      details: { at: 1 },
    });
  });

  it('is rejected after another change of its record', async () => {
    await expect(metad.transaction([add('m1', -1), add('m1', 1)])).rejects.toThrow(
      'an earlier step changes',
    );
    expect(await cpus()).toEqual([10, 10, 10, 10]);
  });

  it('needs its record', async () => {
    await expect(metad.transaction([add('m1', -1), add('m9', 1)])).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });
});

describe('the step held', () => {
  const untilCalled = (start) =>
    new Promise((resolve) => {
      const running = start(({ held }) => resolve({ held, release: () => running.close() }));
    });

  it.each([
    ['lock', () => metad.lock('billing')],
    ['leadership', () => untilCalled((handler) => metad.elect('billing', {}, handler))],
    [
      'shard',
      () =>
        untilCalled((handler) =>
          metad.shards({ map: 'jobs', service: 'workers', instance: 'w' }, handler),
        ),
    ],
  ])('stops the former holder of a %s', async (_name, acquire) => {
    const shards = [{ shardId: 's', start: 0, end: 2 ** 32, node: 'w' }];
    await metad.command('CreateShardMap', { map: 'jobs', keyspace: 'hash', shards });
    const write = ({ held }) => metad.transaction([held, ...ids.map((id) => add(id, 1))]);
    const former = await acquire();
    await write(former);
    await former.release();
    await expect(write(former)).rejects.toMatchObject(unmet);
    await write(await acquire());
    await expect(write(former)).rejects.toMatchObject(unmet);
    expect(await cpus()).toEqual([12, 12, 12, 12]);
  });
});

it("a watch from a transaction's position starts after it, or is refused", async () => {
  const first = async (filter, from) =>
    (await machines.watch(filter, { from })[Symbol.asyncIterator]().next()).value;
  const { position } = await metad.transaction(ids.map((id) => add(id, 1)));
  await expect(first({}, position)).rejects.toThrow('does not say where to start in partition');
  for (const id of ids) {
    await machines.put({ machine: id, cpu: 7 });
    expect((await first({ id }, position)).record.data.cpu).toBe(7);
  }
});

it('the step unchanged stops the placement of a workload that was deleted', async () => {
  const workloads = metad.kind(WorkloadKind);
  await workloads.put({ tenantId: 'acme', name: 'web', cpu: 2 });
  const unchanged = await new Promise((resolve) =>
    metad.reconcile(
      WorkloadKind,
      { name: 'scheduler' },
      { reconcile: (_record, context) => resolve(context.unchanged) },
    ),
  );
  const place = (machine) =>
    metad.transaction([
      unchanged,
      metad.kind(ReservationKind).steps.put({ machine, slot: 1, cpu: 2 }),
    ]);
  await place('m1');
  await workloads.delete('acme/web');
  await expect(place('m2')).rejects.toMatchObject(unmet);
});
