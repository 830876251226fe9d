import { beforeAll, describe, expect, it } from '@jest/globals';
import { MemoryMetad } from '@metad/client/testing';
import { loadKeyHashFunction } from '@metad/contract';
import { accept } from '@metad/eventsourcing';
import { compileKinds } from '@metad/kinds/typescript';
import { KindChangeJob } from '@metad/state-machine';
import { partitionWith, StateMachineHarness } from '@metad/state-machine/testing';
import { resultOf } from '../../libs/state-machine/src/testing/control-plane.js';
import { createSinglePartitionDriver } from '../../src/consensus/testing/create-single-partition-driver.js';
import { createTransactingNodes, transaction } from '../fixtures/transacting-nodes.js';

const id = { type: 'id', optional: true };
const plan = { kind: 'plan', about: 'Plans', key: ['name'], fields: { other: id } };
const plainSite = {
  kind: 'site',
  about: 'Sites',
  key: ['name'],
  fields: { plan: { type: 'text', optional: true, maxLength: 9_000 }, user: id },
};
const toPlan = { kind: 'plan', by: ['plan'] };
const site = { ...plainSite, references: [toPlan, { kind: 'tenant', by: ['user'] }] };
const finalized = { reconciled: true, finalizers: ['dns'] };

const step = (command, name, more = {}) => ({ command, data: { name, ...more } });
const putSite = (name, plan = 'free-2') => step('PutSite', name, { plan });
const [putPlan, deletePlan] = [step('PutPlan', 'free-2'), step('DeletePlan', 'free-2')];
const applied = { outcome: 'applied' };
const missing = { code: 'RULE_VIOLATED', details: { rule: 'reference-exists', fields: ['plan'] } };
const inUse = (count) => ({ details: { rule: 'in-use', referrers: { site: count } } });

beforeAll(loadKeyHashFunction);

describe('references between partitions', () => {
  function createNodes(options = {}) {
    const nodes = createTransactingNodes();
    const { kinds } = partitionWith({ ...plan, ...options }, { ...site, ...options }).machine;
    Object.assign(nodes.shared, { kinds });
    return nodes;
  }

  it.each([{}, { dryRun: true }])('rejects a missing target and one in use: %j', async (mode) => {
    const { send, records, openParts } = createNodes();
    expect(await send(putSite('a-1'), mode)).toMatchObject({
      ...missing,
      message:
        'plan must name an existing plan, but plan free-2 does not exist or is being deleted',
    });
    for (const malformed of ['a/b', 'x'.repeat(9_000)])
      expect(await send(putSite('a-1', malformed), mode)).toMatchObject(missing);
    await send(transaction(putPlan, putSite('a-1'), putSite('b-3'), step('PutSite', 'c-3')));
    expect(await send(deletePlan, mode)).toMatchObject(inUse(2));
    expect(await send({ ...putSite('a-1'), namespace: 'other' }, mode)).toMatchObject(missing);
    expect([records(), openParts()]).toEqual([
      [1, 1, 2],
      [0, 0, 0],
    ]);
  });

  it.each([{}, { dryRun: true }])('checks at the end of a request: %j', async (mode) => {
    const { send } = createNodes();
    const run = (...steps) => send(transaction(...steps), mode);
    expect(await run(putSite('a-1'), putPlan)).toMatchObject(applied);
    await send(transaction(putPlan, putSite('a-1'), putSite('b-3')));
    expect(await run(deletePlan, putPlan)).toMatchObject(applied);
    expect(await run(putSite('c-1', 'none'), step('DeleteSite', 'c-1'))).toMatchObject(applied);
    const deletions = [deletePlan, step('DeleteSite', 'a-1'), step('PutSite', 'b-3')];
    expect(await run(...deletions.slice(0, 2))).toMatchObject(inUse(1));
    expect(await run(...deletions, putSite('c-1'))).toMatchObject({
      details: { ...missing.details, at: 3 },
    });
    expect(await run(...deletions)).toMatchObject(applied);
  });

  it('remembers a rejection', async () => {
    const { send } = createNodes();
    const commandId = crypto.randomUUID();
    await send(putSite('a-1'), { commandId });
    await send(putPlan);
    expect(await send(putSite('a-1'), { commandId })).toMatchObject(missing);
  });

  it('accepts concurrent first referrers, and then needs one entry and no probe', async () => {
    const { send, start, finish, node, peerCalls } = createNodes();
    await send(putPlan);
    const first = Array.from({ length: 100 }, (_, at) => start(putSite(`a${at}-1`)));
    expect(await finish(Promise.all(first))).toMatchObject(Array(100).fill(applied));
    const [entries, calls] = [node(1).log.length, peerCalls.length];
    expect(await send(putSite('b-1'))).toMatchObject(applied);
    expect([node(1).log.slice(entries), peerCalls.length]).toEqual([['command'], calls]);
  });

  it('protects a target from SetRecord and EvictTenant', async () => {
    const { send } = createNodes();
    await send(putPlan);
    await send({ command: 'PlaceTenant', data: { tenantId: 't-3', cell: 'c' } });
    await send(step('PutSite', 'a-1', { plan: 'free-2', user: 't-3' }));
    const set = (kind, id, data) => send({ command: 'SetRecord', data: { kind, id, data } });
    expect(await set('plan', 'free-2', null)).toMatchObject(inUse(1));
    expect(await set('site', 'a-1', { name: 'a-1', plan: 'none' })).toMatchObject(missing);
    expect(await send({ command: 'EvictTenant', data: { tenantId: 't-3' } })).toMatchObject(
      inUse(1),
    );
  });

  it('counts a referrer until it is finalized, and a target until its deletion begins', async () => {
    const { send } = createNodes(finalized);
    await send(transaction(putPlan, putSite('a-1'), step('DeleteSite', 'a-1')));
    expect(await send(deletePlan)).toMatchObject(inUse(1));
    await send(step('FinalizeSite', 'a-1', { finalizer: 'dns' }));
    expect(await send(deletePlan)).toMatchObject(applied);
    expect(await send(putSite('a-1'))).toMatchObject(missing);
  });

  it('deletes no target while a partition has no leader', async () => {
    const { send, node, openParts } = createNodes();
    await send(putPlan);
    node(3).state.isLeader = false;
    expect(await send(deletePlan)).toMatchObject({ code: 'OVERLOADED', details: { partition: 3 } });
    expect(openParts()).toEqual([0, 0, 0]);
    expect(await send(putSite('a-1'))).toMatchObject(applied);
  });
});

it('protects a TypeScript kind from its own command', async () => {
  const rules = {
    version: 1,
    commands: { RetirePlan: {} },
    decide: (_, { name, data }) =>
      name === 'RetirePlan' ? accept({ type: 'PlanDeleted', data }) : null,
  };
  const log = new StateMachineHarness(compileKinds([{ ...plan, rules }], true).registry);
  log.kinds({ type: 'ApplyKind', written: site });
  const driver = createSinglePartitionDriver(log, 5);
  const retire = step('RetirePlan', 'free-2');
  const results = [];
  for (const { command, data } of [
    putPlan,
    putSite('a'),
    retire,
    step('DeleteSite', 'a'),
    retire,
  ]) {
    const request = { commandId: log.freshId(), data };
    results.push(
      resultOf(await driver.execute({ partition: 1, namespace: 'prod', command, request })),
    );
  }
  expect(results).toEqual(['applied', 'applied', 'in-use', 'applied', 'applied']);
});

describe('a reference on a filled kind', () => {
  it('is rejected, added and removed in MemoryMetad', async () => {
    const memory = new MemoryMetad({ kinds: [plan, plainSite], gathered: 'none' });
    const metad = await memory.client('prod');
    const send = ({ command, data }) => metad.command(command, data);
    for (const one of [putPlan, putSite('a'), putSite('b', 'gone')]) await send(one);
    await expect(memory.applyKind(site)).rejects.toMatchObject({
      details: { count: 1, records: [{ id: 'b', reason: expect.stringContaining('plan gone') }] },
    });
    await send(putSite('b'));
    await memory.applyKind(site);
    await expect(send(deletePlan)).rejects.toMatchObject(inUse(2));
    await memory.applyKind(plainSite);
    expect(await send(deletePlan)).toMatchObject(applied);
    await memory.close();
  });

  it.each(['log', 'snapshot'])(
    'is counted in slices, if the leader has read a %s',
    async (source) => {
      const log = Object.assign(partitionWith(plan, plainSite), { level: 5 });
      log.send('PutPlan', { name: 'free' });
      for (let at = 0; at < 600; at += 1) log.send('PutSite', { name: `s${at}`, plan: 'free' });
      log.kinds({ type: 'ApplyKind', written: site });
      const countIn = ({ records }) => records.references.to('plan')[0].countOf('prod', 'free');
      expect(countIn(log.machine)).toBe(0);
      const deleted = [{ kind: 'plan', id: 'free' }];
      expect(
        log.machine.probe({ namespace: 'prod', required: [], released: [], deleted }).isBusy,
      ).toBe(true);
      log.send('_CountReferences', { kind: 'site' });
      expect(countIn(log.machine)).toBe(256);
      for (const name of ['s0', 's599']) log.send('DeleteSite', { name });
      if (source === 'snapshot') Object.assign(log, { machine: await log.restored() });

      const ports = {
        driver: createSinglePartitionDriver(log, 5),
        newCommandId: () => log.freshId(),
      };
      const { machine } = log;
      const job = new KindChangeJob(ports, {
        ...machine.kinds.find('site'),
        partition: 1,
        machine,
      });
      while ((await job.advance()) === 'running');
      expect([job.blocking.count, countIn(machine), countIn(log.replay())]).toEqual([0, 598, 598]);
    },
  );
});

describe('the rules among kinds', () => {
  const referring = (...references) => ({ ...plainSite, references });
  const withPlanField = (field, kind: object = site) => ({
    ...kind,
    fields: { ...site.fields, plan: field },
  });
  const child = { ...plainSite, key: ['name', 'part'], parent: { kind: 'plan', by: ['name'] } };
  const planToSite = { ...plan, references: [{ kind: 'site', by: ['other'] }] };

  it.each([
    ['there is no kind plan', [site]],
    ['repeats an earlier', [plan, referring(toPlan, toPlan)]],
    ['one field for each key field', [referring({ kind: 'resource', by: ['user'] })]],
    ['is of type boolean', [plan, withPlanField({ type: 'boolean' })]],
    ['plan has a TTL', [plan, { ...plan, ttl: 'required' }, site]],
    ['site refers to this kind', [plan, plainSite, site, { ...plan, ttl: 'optional' }]],
    ['site -> site', [referring({ kind: 'site', by: ['user'] })]],
    ['plan -> site -> plan', [plan, plainSite, site, planToSite]],
    ['must not form a cycle', [plan, child, planToSite]],
    ['removed its default', [plan, withPlanField({ type: 'text', default: 'x' }, plainSite), site]],
    [
      'only in a later change',
      [plan, { ...plainSite, fields: { user: id } }, withPlanField({ ...id, from: 'self.name' })],
    ],
  ])('say: %s', (message, kinds) => {
    const log = partitionWith(...kinds.slice(0, -1));
    expect(() => log.kinds({ type: 'ApplyKind', written: kinds.at(-1) })).toThrow(message);
  });

  it('hold for the initial kinds of MemoryMetad', () => {
    expect(() => new MemoryMetad({ kinds: [site], gathered: 'none' })).toThrow(
      'there is no kind plan',
    );
  });

  it('keep a target kind from being removed', () => {
    const removal = { type: 'RemoveKind', kind: 'plan', withRecords: true } as const;
    expect(() => partitionWith(plan, plainSite, site).kinds(removal)).toThrow('site refers to it');
    const log = partitionWith(plan);
    log.kinds(removal);
    expect(() => log.kinds({ type: 'ApplyKind', written: site })).toThrow('is in progress');
  });
});
