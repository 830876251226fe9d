import { afterEach, describe, expect, it } from '@jest/globals';
import { reject } from '@metad/eventsourcing';
import { compileKinds } from '@metad/kinds/typescript';
import { BUILT_IN_KINDS, type RawKindDeclaration } from '@metad/kinds/rules';
import { decideKindCommand } from '@metad/state-machine';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { createSinglePartitionDriver } from '../testing/create-single-partition-driver.js';
import { KindChangeJobRunner } from './kind-change-job-runner.js';

const cpu = { type: 'integer', min: 0 };
const free = { type: 'integer', remainderOf: 'cpu' };
const consuming = { ...cpu, consumes: 'free' };
const parent = { kind: 'machine', by: ['machine'], required: true };
const machine = (fields: object = { cpu, free }, more = {}) => ({
  kind: 'machine',
  about: 'Machines',
  key: ['machine'],
  fields,
  ...more,
});
const job = (fields: object = { cpu }, more = {}) => ({
  kind: 'job',
  about: 'Jobs',
  key: ['machine', 'name'],
  parent,
  fields,
  ...more,
});
const finalized = (...finalizers: string[]) =>
  job({ cpu: consuming }, { reconciled: true, finalizers });

let log: StateMachineHarness;
let validator: KindChangeJobRunner;
let warnings: object[];

/** Creates a partition with the machine `m` of 8 CPUs, and its job `a` of 3. */
function start(kinds: RawKindDeclaration[], registry = BUILT_IN_KINDS): void {
  log = new StateMachineHarness(registry);
  log.level = 10;
  warnings = [];
  validator = new KindChangeJobRunner(
    { termOf: () => 1 } as never,
    { has: () => true, user: () => log.machine } as never,
    { propagate: () => null } as never,
    { cluster: () => ({ featureLevel: 10 }) } as never,
    { after: () => () => undefined, now: () => log.now, monotonic: () => log.now },
    { warn: (about: object) => warnings.push(about) } as never,
    createSinglePartitionDriver(log, 10),
    { measure: () => 1 },
  );
  kinds.forEach(begin);
  expect([send('PutMachine', { cpu: 8 }), send('PutJob', { name: 'a', cpu: 3 })]).toEqual([
    'ok',
    'ok',
  ]);
}

afterEach(() => expect(log.replay().digest()).toBe(log.machine.digest()));

const begin = (written: RawKindDeclaration) => log.kinds({ type: 'ApplyKind', written });
const pending = () => log.machine.kinds.applied.find(({ next }) => next !== undefined);
const storedMachine = () => log.machine.records.get('machine', 'prod', 'm')!.value;
const storedJob = () => log.machine.records.get('job', 'prod', 'm/a')!;

function send(command: string, data: object): string {
  const { outcome } = log.send(command, { machine: 'm', ...data });
  return outcome.accepted ? 'ok' : outcome.rejection.rule;
}

/** Runs one round of the pending change, and returns the reasons of the records that block it. */
async function step(): Promise<string[]> {
  const { kind, generation } = pending()!;
  const { records, count, partitions } = await validator.answer({
    kind,
    generation,
    partitions: [1],
  });
  const refused = count === 0 ? null : { reason: 'blocked', records, count };
  if (partitions.length > 0) log.kinds({ type: 'SettleKind', kind, generation, refused });
  return records.map(({ reason }) => reason);
}

async function settle(): Promise<string[]> {
  const reasons = [];
  for (let round = 0; round < 2 && pending(); round += 1) reasons.push(...(await step()));
  expect(pending()).toBeUndefined();
  return reasons;
}

function change(written: RawKindDeclaration): Promise<string[]> {
  begin(written);
  return settle();
}

describe('a change of capacity', () => {
  it('rewrites the parents when a remainder or a consumer comes and goes', async () => {
    start([machine({ cpu }), job()]);
    const remainders = [];
    for (const kind of [machine(), job({ cpu: consuming }), job(), machine({ cpu })]) {
      expect(await change(kind)).toEqual([]);
      remainders.push(storedMachine()['free']);
    }
    expect(remainders).toEqual([8, 5, 8, undefined]);
  });

  it('is rejected with the overcommitted parents, and leaves no trace', async () => {
    start([machine(), job()]);
    send('PutJob', { name: 'b', cpu: 7 });
    const digest = log.machine.digest();
    begin(job({ cpu: consuming }));
    expect(send('PutJob', { name: 'c', cpu: 1 })).toBe('capacity');
    expect(await settle()).toEqual(['machine m would have free -2']);
    expect(log.machine.digest()).toBe(digest);
    expect(send('PutJob', { name: 'c', cpu: 1 })).toBe('ok');
  });

  it('counts the writes that arrive during each step', async () => {
    start([machine(), job()]);
    begin(job({ cpu: consuming }));
    expect(send('PatchMachine', { cpu: 2 })).toBe('capacity');
    send('PutJob', { name: 'b', cpu: 1 });
    await step();
    expect(send('PutJob', { name: 'c', cpu: 5 })).toBe('capacity');
    await settle();
    expect(storedMachine()['free']).toBe(4);
  });

  it('checks a remainder that gets another capacity field', async () => {
    start([machine(), job({ cpu: consuming })]);
    const limited = (limit: number) =>
      machine({ cpu, limit: { ...cpu, default: limit }, free: { ...free, remainderOf: 'limit' } });
    expect(await change(limited(2))).toEqual(['machine m would have free -1']);
    expect(await change(limited(4))).toEqual([]);
    expect(storedMachine()['free']).toBe(1);
  });

  it.each([[{}], [{ slots: { ...consuming, optional: true } }]])(
    'counts a new default after %j, and keeps it when it is replaced',
    async (fields) => {
      start([machine(), job({ cpu, ...fields })]);
      const counting = (slots: number) => job({ cpu, slots: { ...consuming, default: slots } });
      expect(await change(counting(9))).toHaveLength(1);
      for (const slots of [2, 9]) {
        expect(await change(counting(slots))).toEqual([]);
        expect(storedMachine()['free']).toBe(6);
      }
    },
  );

  it('counts the old default of a record that does not store it', async () => {
    start([machine(), job()]);
    await change(job({ cpu, slots: { ...cpu, default: 2 } }));
    expect(await change(job({ cpu, slots: { ...consuming, default: 9 } }))).toEqual([]);
    expect(storedMachine()['free']).toBe(6);
  });

  it('cannot remove a remainder that is consumed, or is about to be', async () => {
    start([machine(), job()]);
    begin(job({ cpu: consuming }));
    expect(() => begin(machine({ cpu }))).toThrow('another change to kind job is in progress');
    await settle();
    expect(() => begin(machine({ cpu }))).toThrow(/fields.free.* cpu of kind job consumes it/);
  });

  it('cannot consume a remainder that is being removed', () => {
    start([machine(), job()]);
    begin(machine({ cpu }));
    for (const kind of ['job', 'task']) {
      expect(() => begin(job({ cpu: consuming }, { kind }))).toThrow(
        'another change to kind machine',
      );
    }
    expect(send('PatchMachine', { cpu: 9 })).toBe('ok');
  });

  it('rewrites a TypeScript parent whose rules reject every patch', async () => {
    const decide = (_: unknown, { name }: { name: string }) =>
      name === 'PatchMachine' ? reject('RULE_VIOLATED', 'no-patches', 'use a put') : null;
    start(
      [job()],
      compileKinds([{ ...machine(), rules: { version: 1, decide } } as never]).registry,
    );
    await change(job({ cpu: consuming }));
    expect(storedMachine()['free']).toBe(5);
    expect(send('PatchMachine', { cpu: 9 })).toBe('no-patches');
  });

  it('rewrites a parent that is being deleted', async () => {
    start([machine({ cpu, free }, { reconciled: true, finalizers: ['cloud'] }), job()]);
    send('DeleteMachine', {});
    const before = storedMachine();
    await change(job({ cpu: consuming }));
    expect(storedMachine()).toEqual({ ...before, free: 5 });
  });
});

describe('a change of lifecycle', () => {
  it('adds and drops generations, and accepts writes meanwhile', async () => {
    start([machine(), job()]);
    await change(finalized('cloud'));
    const { version, value } = storedJob();
    expect(value['generation']).toBe(version);
    begin(job());
    expect(send('PatchJob', { name: 'a', cpu: 4, observedGeneration: version })).toBe('ok');
    await settle();
    expect(storedJob().value).toEqual({ machine: 'm', name: 'a', cpu: 4 });
  });

  it('removes a finalizer only if no record owes it or can come to owe it', async () => {
    start([machine(), finalized('cloud', 'dns')]);
    send('DeleteJob', { name: 'a' });
    expect(await change(job())).toEqual(['job m/a still owes the finalizer cloud']);
    expect(await change(finalized('cloud'))).toEqual(['job m/a still owes the finalizer dns']);
    send('PutJob', { name: 'b', cpu: 1 });
    begin(finalized('cloud', 'disk'));
    expect(send('DeleteJob', { name: 'b' })).toBe('finalizer-being-removed');
    send('FinalizeJob', { name: 'a', finalizer: 'dns' });
    expect(await settle()).toEqual([]);
    expect(storedJob().value['finalizers']).toEqual(['cloud']);
  });

  it('skips finalizers and frees capacity when a kind is removed with its records', async () => {
    start([machine(), finalized('cloud')]);
    send('PutJob', { name: 'b', cpu: 1 });
    log.kinds({ type: 'RemoveKind', kind: 'job', withRecords: false });
    send('DeleteJob', { name: 'a' });
    expect(await settle()).toHaveLength(2);
    log.kinds({ type: 'RemoveKind', kind: 'job', withRecords: true });
    await settle();
    expect([log.machine.kinds.find('job'), storedMachine()['free']]).toEqual([null, 8]);
  });
});

describe('a change of a kind', () => {
  it('cannot turn an ordinary field into a managed one, or the reverse', () => {
    const optional = { ...cpu, optional: true };
    start([machine(), job({ cpu, free: optional, generation: optional })]);
    expect(() => begin(job({ cpu }, { reconciled: true }))).toThrow(
      /reconciled.*generation managed/,
    );
    expect(() => begin(job({ cpu, free }))).toThrow(/fields.free.*free managed/);
    expect(() => begin(machine({ cpu, free: cpu }))).toThrow(/fields.free.*free ordinary/);
  });

  it('checks a new key pattern against the records', async () => {
    start([machine(), job()]);
    const named = (pattern: string) => job({ cpu, name: { type: 'id', pattern } });
    expect(await change(named('^b'))).toEqual([expect.stringContaining('name: must match')]);
    begin(named('^a'));
    expect(send('PutJob', { name: 'b', cpu: 1 })).toBe('record-fits');
    expect(await settle()).toEqual([]);
    begin(job());
    expect(send('PutJob', { name: 'b', cpu: 1 })).toBe('ok');
  });

  const note = { type: 'text', default: 'x'.repeat(1_000) };
  const enlarged = job({ cpu, note }, { reconciled: true });

  it('is rejected if a record has no room for its rewrite', async () => {
    start([machine(), job()]);
    log.settings({ recordBytesMax: 500 });
    expect(await change(enlarged)).toEqual([expect.stringContaining('recordBytesMax')]);
  });

  it('stays pending while a rewrite is rejected', async () => {
    start([machine(), job()]);
    begin(enlarged);
    await step();
    log.settings({ recordBytesMax: 500 });
    await step();
    await step();
    expect(warnings).toMatchObject([{ records: [{ id: 'm/a', rule: 'record-bytes' }] }]);
    log.settings({ recordBytesMax: 5_000 });
    log.now += 5_000;
    await settle();
    expect(storedJob().value).toHaveProperty('generation');
  });

  it.each<[string, RawKindDeclaration]>([
    ['reconciled', finalized('cloud')],
    ['reconciled', job({ cpu }, { reconciled: false })],
    ['fields.free.remainderOf', job({ cpu, free })],
    ['fields.cpu.consumes', job({ cpu: consuming })],
    ['fields.name.pattern', job({ name: { type: 'id', pattern: 'a' } })],
  ])('needs feature level 4 for %s', (path, written) => {
    start([machine(), job()]);
    for (const level of [2, 3]) {
      expect(() =>
        decideKindCommand(log.machine.kinds, { type: 'ApplyKind', written }, level),
      ).toThrow(`${path} of kind job requires feature level 4`);
    }
  });
});
