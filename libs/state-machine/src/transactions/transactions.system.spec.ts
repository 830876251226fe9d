import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId, asRaftTerm } from '@metad/foundation';
import { tenantKindDeclaration } from '@metad/kinds';
import {
  buildKindDefinition,
  KindRegistry,
  validateCommand,
  type RequestStep,
} from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '../command-codec.js';
import { hashRequest } from '../deduplication/repeated-command.js';
import type { AcceptedCommandOutcome, ApplyResult } from '../outcome.js';
import type { PartitionStateMachine } from '../partition-state-machine.js';
import { readSnapshotNeeds } from '../state/machine-snapshot.js';
import {
  machine,
  partitionWith,
  reservation,
  resultOf,
  workload,
} from '../testing/control-plane.js';
import {
  abortPart,
  commitPart,
  decideToCommit,
  decideToReject,
  type HomePrepare,
  type PrepareEntryPayload,
  type ResolveEntryPayload,
  type StepsPrepare,
} from './transaction-entries.js';
import { EMPTY_RAFT_CONFIG, StateMachineHarness } from '../testing/state-machine-harness.js';
import { TRANSACTION_LIMITS } from './transaction-limits.js';
import {
  mergePartOutcomes,
  type PreparedResult,
  type ResolveResult,
} from './transaction-results.js';

const seat = {
  kind: 'seat',
  about: 'A seat and its guest',
  key: ['room', 'seat'],
  together: ['room'],
  fields: { guest: { type: 'text' } },
  unique: [['guest']],
};

const entryOf = (partition: number, index: number) => ({
  partition: asPartitionId(partition),
  index: asLogIndex(index),
  term: asRaftTerm(1),
});
const step = (command: string, data: RequestStep['data']) => ({ command, data });
const get = (kind: string, id: string) => step('get', { kind, id });
const putMachine = (name: string, cpu = 8) => step('PutMachine', { machine: name, cpu });
const reserve = (name: string, cpu: number) => step('PutReservation', { machine: 'm', name, cpu });
const acquire = step('_AcquireLock', { group: 'g', name: 'l', owner: 'ann', ttlMs: 10_000 });
const register = (service: string) =>
  step('RegisterInstance', { service, instanceId: 'i', address: 'a', port: 1, ttlMs: 10_000 });

function setUp() {
  const harness = partitionWith(machine, reservation, workload, seat);
  const partOf = (...commands: RequestStep[]): StepsPrepare => ({
    namespace: 'prod',
    command: 'Transaction',
    commandId: harness.freshId(),
    home: entryOf(2, harness.entries.length),
    commands,
    positions: [...commands.keys()],
  });
  const homePartOf = (...commands: RequestStep[]): HomePrepare => {
    const part = partOf(...commands);
    const request = { commandId: part.commandId, data: { commands } };
    return { ...part, home: null, requestHash: hashRequest({ ...part, request }) };
  };
  const append = (type: Parameters<typeof encodeJsonLogEntry>[0], payload: object) =>
    harness.commit(encodeJsonLogEntry(type, harness.stamp(), payload));
  const prepare = (payload: PrepareEntryPayload) => append('prepare', payload) as PreparedResult;
  const resolve = (payload: ResolveEntryPayload) => append('resolve', payload) as ResolveResult;
  return {
    harness,
    view: harness.machine.transactions,
    partOf,
    homePartOf,
    append,
    prepare,
    resolve,
    open: (...commands: RequestStep[]) => prepare(partOf(...commands)).part.index,
    commit: (part: number) => resolve(commitPart(asLogIndex(part), entryOf(2, 99))),
    send: ({ command, data }: RequestStep, options = {}) => harness.send(command, data, options),
    lookup: (kind: string, id: string) => harness.machine.lookup(kind, 'prod', id),
  };
}

async function snapshotOf(source: PartitionStateMachine) {
  const snapshot = source.capture();
  const chunks = [];
  for await (const chunk of snapshot.chunks()) chunks.push(Buffer.from(chunk));
  snapshot.release();
  return Buffer.concat(chunks).toString('latin1');
}

describe('a transaction in one partition', () => {
  const commands = [get('machine', 'm'), putMachine('m'), reserve('a', 3), get('machine', 'm')];

  it('reads what earlier steps left, and does not remember the reads', () => {
    const { harness } = setUp();
    const commandId = harness.freshId();
    expect(harness.send('Transaction', { commands }, { commandId }).outcome).toMatchObject({
      record: { key: 'm/a' },
      reads: [null, { value: { freeCpu: 5 } }],
    });
    const retry = harness.send('Transaction', { commands }, { commandId });
    expect(retry).toMatchObject({ duplicate: true, outcome: { record: { key: 'm/a' } } });
    expect(retry.outcome).not.toHaveProperty('reads');
  });

  it("yields its name to a compiled kind's command", () => {
    const declaration = { ...tenantKindDeclaration, commands: { Transaction: 'merge' } } as const;
    const registry = new KindRegistry([buildKindDefinition(declaration)]);
    const data = { tenantId: 'acme', cell: 'eu' };
    expect(validateCommand(registry, 'prod', 'Transaction', { data }, () => 1).steps).toHaveLength(
      1,
    );
    const { outcome } = new StateMachineHarness(registry).send('Transaction', data, { level: 4 });
    expect(outcome).toMatchObject({ accepted: true, record: { value: data } });
  });

  it('is unknown below level 4', () => {
    expect(resultOf(partitionWith().send('Transaction', { commands }, { level: 3 }))).toBe(
      'known-command',
    );
  });
});

describe('a part', () => {
  it('shows nothing until its commit, which has its own index and time', () => {
    const { harness, send, prepare, partOf, commit, lookup } = setUp();
    send(putMachine('m'));
    const [createdAt, digest] = [harness.now, harness.machine.digest()];
    const payload = { ...partOf(reserve('a', 3), get('machine', 'm')), meta: { actor: 'ann' } };
    const { part } = prepare(payload);
    expect(harness.machine.digest()).toBe(digest);
    expect(harness.applied.at(-1)).toMatchObject({ commandId: null, changes: [] });
    expect(send(putMachine('other')).outcome).toMatchObject({ version: 4 });
    harness.now += 500;
    const { entry, outcome } = commit(part.index);
    const stamp = { index: entry.index, updatedAt: harness.now };
    expect(lookup('reservation', 'm/a')).toMatchObject({
      ...stamp,
      version: 2,
      createdAt: harness.now,
    });
    expect(lookup('machine', 'm')).toMatchObject({ ...stamp, version: 3, createdAt });
    expect(outcome?.record).toEqual(lookup('reservation', 'm/a'));
    expect(outcome?.reads).toEqual([lookup('machine', 'm')]);
    expect(harness.applied.at(-1)).toMatchObject({ commandId: payload.commandId, actor: 'ann' });
    expect(commit(part.index).status).toBe('unknown');
  });

  it.each([
    ['merged writes', [reserve('a', 1), reserve('b', 2), reserve('a', 3)]],
    ['a record that is created again', [step('DeleteMachine', { machine: 'm' }), putMachine('m')]],
    ['a new lease', [register('s')]],
    ['a renewal', [acquire]],
    ['a new fence', [step('_ReleaseLock', { group: 'g', name: 'l', owner: 'ann' }), acquire]],
    ['a generation', [step('PutWorkload', { name: 'w', cpu: 1 })]],
  ])('commits %s like a batch at the time of the commit', (_, commands) => {
    const [parted, batched] = [setUp(), setUp()];
    for (const { send, harness } of [parted, batched]) {
      send(putMachine('m'));
      send(acquire);
      harness.now += 100;
    }
    const part = parted.open(...commands);
    batched.harness.expire();
    parted.harness.now = batched.harness.now += 6_000;
    const { outcome } = batched.harness.send('Batch', { commands });
    expect(parted.commit(part).outcome).toMatchObject({ ...outcome });
    const [actual, expected] = [parted, batched].map(({ harness }) => {
      const { changes, prolonged } = harness.applied.at(-1)!;
      return { changes, prolonged, digest: harness.machine.digest() };
    });
    expect(actual).toEqual(expected);
    expect(parted.lookup('_lock', 'g/l')).toEqual(batched.lookup('_lock', 'g/l'));
  });

  it('counts towards capacity and unique values only if it commits', () => {
    const { send, open, commit, resolve } = setUp();
    const sit = (at: string, guest: string) => step('PutSeat', { room: 'r', seat: at, guest });
    for (const one of [putMachine('m'), sit('1', 'ann'), sit('2', 'bob')]) send(one);
    resolve(abortPart(open(reserve('a', 8), sit('3', 'eve'))));
    commit(open(reserve('b', 6), sit('1', 'none'), sit('2', 'ann'), sit('1', 'bob')));
    const later = [
      reserve('c', 3),
      reserve('c', 2),
      sit('4', 'ann'),
      sit('4', 'bob'),
      sit('4', 'eve'),
    ];
    expect(later.map((one) => resultOf(send(one)))).toEqual([
      'capacity',
      'applied',
      'unique',
      'unique',
      'applied',
    ]);
  });

  it('commits although a pending kind change would now reject it', () => {
    const { harness, view, open, commit, lookup } = setUp();
    const part = open(step('PutSeat', { room: 'r', seat: '1', guest: 'ann' }));
    harness.kinds({ type: 'RemoveKind', kind: 'seat', withRecords: false });
    expect(view.openPart(part)?.kindsGeneration).toBe(harness.machine.kinds.generation - 1);
    commit(part);
    expect(lookup('seat', 'r/1')).not.toBeNull();
  });

  it('that only reads commits after its kind is removed', () => {
    const { harness, open, commit } = setUp();
    harness.kinds({ type: 'RemoveKind', kind: 'seat', withRecords: false });
    const part = open(get('seat', 'r/1'));
    harness.settleKinds();
    expect(commit(part).outcome?.reads).toEqual([null]);
  });

  it('is returned again for a repeated prepare', () => {
    const { view, prepare, partOf } = setUp();
    const payload = partOf(putMachine('m'));
    expect(prepare(payload)).toEqual(prepare(payload));
    expect(view.openPartCount).toBe(1);
  });

  it('is rejected with the position of its step, or after the deadline, and leaves nothing', () => {
    const { harness, view, prepare, partOf } = setUp();
    const payload = { ...partOf(putMachine('m'), reserve('a', 9)), positions: [2, 5] };
    expect(prepare(payload).outcome).toMatchObject({
      rejection: { rule: 'capacity', details: { at: 5 } },
    });
    const deadline = new Date(harness.now - 1).toISOString();
    expect(prepare({ ...payload, deadline }).outcome).toMatchObject({
      rejection: { rule: 'deadline' },
    });
    expect([view.openPartCount, harness.machine.records.size]).toEqual([0, 0]);
    expect(harness.machine.outcomeOf('prod', payload.commandId)).toBeNull();
  });

  it.each([
    ['number', '', TRANSACTION_LIMITS.openPartsMax],
    ['size', 'x'.repeat(60_000), 138],
  ])('is refused when the open parts have reached their %s limit', (_, note, fitting) => {
    const { view, prepare, homePartOf, resolve } = setUp();
    const next = () =>
      homePartOf(
        step('PutMachine', { machine: `m${view.openPartCount}`, cpu: 1, ...(note && { note }) }),
      );
    while (prepare(next()).status === 'prepared');
    expect(view.openPartCount).toBe(fitting);
    const payload = next();
    expect(prepare(payload)).toEqual({ status: 'full' });
    resolve(abortPart(view.openParts()[0]!.index));
    expect(prepare(payload).status).toBe('prepared');
  });

  it('can be evaluated without locks', () => {
    const { harness, open, partOf, lookup } = setUp();
    open(putMachine('m'));
    const result = harness.machine.dryRunPart(partOf(putMachine('m', 2)), harness.stamp());
    expect(result.changes).toMatchObject([{ before: null, after: { value: { cpu: 2 } } }]);
    expect(lookup('machine', 'm')).toBeNull();
  });

  it('has an outcome that merges with the others in step order', () => {
    const { harness, prepare, partOf } = setUp();
    const commands = [
      putMachine('b'),
      putMachine('a'),
      get('machine', 'b'),
      putMachine('b', 2),
      get('machine', 'a'),
    ];
    const { parts = [] } = validateCommand(
      harness.machine.kinds.registry,
      'prod',
      'Transaction',
      { data: { commands } },
      ({ key }) => (key.endsWith('a') ? 1 : 2),
    );
    expect(parts.map(({ positions }) => positions)).toEqual([
      [1, 4],
      [0, 2, 3],
    ]);
    const outcomes = parts.map(
      ({ commands, positions }) => prepare({ ...partOf(...commands), positions }).outcome,
    );
    const values = ({ events, record, reads }: AcceptedCommandOutcome) => [
      events,
      record?.value,
      reads?.map((read) => read?.value),
    ];
    const whole = setUp().harness.send('Transaction', { commands }).outcome;
    expect(values(mergePartOutcomes(outcomes))).toEqual(values(whole as AcceptedCommandOutcome));
  });
});

describe('a locked key', () => {
  it.each([
    ['the record', putMachine('m', 4)],
    ['a child', reserve('a', 1)],
    ['a batch', step('Batch', { commands: [putMachine('other'), reserve('a', 1)] })],
    ['a read', step('Transaction', { commands: [get('reservation', 'm/a')] })],
    ['SetRecord', step('SetRecord', { kind: 'machine', id: 'm', data: null })],
  ])('defers a command without remembering it: %s', (_, command) => {
    const { harness, send, open, commit } = setUp();
    const [by, commandId] = [open(putMachine('m')), harness.freshId()];
    expect(send(command, { commandId })).toEqual({ status: 'locked', by });
    expect(send(command, { namespace: 'test' }).status).toBeUndefined();
    commit(by);
    expect(send(command, { commandId })).toMatchObject({
      duplicate: false,
      outcome: { accepted: true },
    });
  });

  it('defers another part, but not the retry of a remembered command', () => {
    const { harness, send, open, prepare, partOf } = setUp();
    const commandId = harness.freshId();
    send(putMachine('m'), { commandId });
    const by = open(get('machine', 'm'));
    expect(prepare(partOf(reserve('a', 1)))).toEqual({ status: 'locked', by });
    expect(send(putMachine('m'), { commandId }).duplicate).toBe(true);
  });

  it('defers only its own renewals and expiries', () => {
    const { harness, send, open, commit, lookup } = setUp();
    for (const service of ['s', 't']) send(register(service));
    const by = open(get('instance', 's/i'));
    const renewals = ['s', 't'].map((service) => ({
      commandId: harness.freshId(),
      data: { service, instanceIds: ['i'] },
    }));
    expect(harness.renew('RenewInstances', renewals)).toMatchObject([
      { status: 'locked', by },
      { outcome: { changed: true } },
    ]);
    harness.now += 20_000;
    harness.expire();
    expect([lookup('instance', 's/i')?.key, lookup('instance', 't/i')]).toEqual(['s/i', null]);
    commit(by);
    harness.now += 1;
    harness.expire();
    expect(lookup('instance', 's/i')).toBeNull();
  });

  it('defers the erasures in its scope', () => {
    const { open, append } = setUp();
    const by = open(putMachine('m'));
    const erase = (scope: object) =>
      append('erase', { scope: { namespace: 'prod', ...scope }, now: false });
    expect(erase({})).toEqual({ status: 'locked', by });
    expect(erase({ kind: 'machine', key: 'm' })).toEqual({ status: 'locked', by });
    expect(erase({ kind: 'machine', key: 'other' })).toMatchObject({ existingRecords: 0 });
  });

  it('concerns only the readers of the records that the part changes', () => {
    const { view, send, open } = setUp();
    send(putMachine('m'));
    open(get('machine', 'read'));
    const index = open(reserve('a', 1));
    expect(view.partChanging('machine', 'prod', 'm')?.index).toBe(index);
    expect(view.partChanging('reservation', 'prod', 'm/b')).toBeNull();
    expect(view.partChanging('machine', 'prod', 'read')).toBeNull();
    expect([view.partsChanging('prod'), view.partsChanging('test')]).toMatchObject([
      [{ index }],
      [],
    ]);
  });

  it('notifies its waiters when a resolve or a snapshot frees it', async () => {
    const { harness, view, open, commit } = setUp();
    const part = open(putMachine('m'));
    const follower = harness.replay();
    const sizes: number[] = [];
    for (const one of [harness.machine, follower]) {
      one.transactions.whenResolved(part, () => sizes.push(one.records.size));
    }
    view.whenResolved(part, () => sizes.push(-1))();
    const { entry } = commit(part);
    await follower.restore(
      { ...entry, conf: EMPTY_RAFT_CONFIG },
      harness.machine.capture().chunks(),
    );
    view.whenResolved(part, () => sizes.push(2));
    expect(sizes).toEqual([1, 1, 2]);
  });
});

describe('the home', () => {
  const other = entryOf(3, 7);
  const summary = { changed: true, version: 41, fence: 40 };

  it('locks the command id, and remembers a commit but no abort', () => {
    const { prepare, homePartOf, resolve, send } = setUp();
    const commandId = 'abcdef00-0000-4000-8000-000000000000';
    const payload = { ...homePartOf(putMachine('m')), commandId };
    resolve(abortPart(prepare(payload).part.index));
    const by = prepare(payload).part.index;
    expect(prepare(payload)).toEqual({ status: 'locked', by });
    expect(send(putMachine('other'), { commandId: commandId.toUpperCase() })).toEqual({
      status: 'locked',
      by,
    });
    resolve(decideToCommit(by, [other], summary));
    expect(prepare(payload)).toMatchObject({
      duplicate: true,
      outcome: { ...summary, brief: true },
    });
    const reused = prepare({ ...homePartOf(putMachine('other')), commandId });
    expect(resultOf(reused as unknown as ApplyResult)).toBe('command-id-once');
  });

  it("remembers another part's rejection without its values", () => {
    const { harness, prepare, homePartOf, resolve } = setUp();
    const payload = homePartOf(putMachine('m'));
    const reason = { code: 'PRECONDITION_FAILED', rule: 'expect-field' } as const;
    const rejection = { ...reason, message: 'secret', details: { at: 3, actual: 'secret' } };
    resolve(decideToReject(prepare(payload).part.index, rejection));
    expect(Buffer.from(harness.entries.at(-1)!.data).includes('secret')).toBe(false);
    expect(prepare(payload)).toMatchObject({
      duplicate: true,
      outcome: { brief: true, rejection: { ...reason, details: { at: 3 } } },
    });
  });

  it('reports as committed only the parts that its commit record lists', () => {
    const { view, prepare, homePartOf, resolve, append } = setUp();
    const { index } = prepare(homePartOf(putMachine('m'))).part;
    expect(view.statusOf(index, other).status).toBe('undecided');
    const decision = resolve(decideToCommit(index, [other], summary)).entry;
    expect(view.statusOf(index, other)).toEqual({ status: 'committed', decision });
    expect(view.statusOf(index, entryOf(3, 8)).status).toBe('aborted');
    append('forget', { parts: [index], needs: [entryOf(3, 9)] });
    expect([view.commitRecords(), view.needs()]).toEqual([[], [entryOf(3, 9)]]);
  });

  it('keeps parts, commit records and needs in snapshots until a new incarnation', async () => {
    const { harness, view, prepare, homePartOf, resolve, open, commit, append, send } = setUp();
    resolve(decideToCommit(prepare(homePartOf(putMachine('m'))).part.index, [other], summary));
    const part = open(reserve('a', 1), acquire);
    expect(await readSnapshotNeeds(harness.machine.capture().chunks())).toEqual([other]);
    const restored = await harness.restored();
    send(putMachine('m', 0));
    commit(part);
    append('digest', { agreed: null });
    for (const entry of harness.entries.slice(part)) restored.apply(entry, undefined);
    expect(restored.mark).toEqual(harness.machine.mark);
    expect(restored.transactions.commitRecords()).toEqual(view.commitRecords());
    append('incarnation', { versionsSkipped: 1 });
    expect(await snapshotOf(harness.machine)).not.toContain('transactions');
  });

  it('includes the values of open parts in the state digest', () => {
    const [one, another] = [1, 2].map((cpu) => {
      const { harness, open, append } = setUp();
      open(putMachine('m', cpu));
      append('digest', { agreed: null });
      return harness.machine.mark;
    });
    expect(one).not.toEqual(another);
  });
});

describe('the validation of steps', () => {
  it.each([
    ['Transaction', [], 'must be a list of at least one command'],
    ['Transaction', [step('Transaction', {})], 'not a command that is allowed in a transaction'],
    ['Transaction', [step('RenewInstances', {})], 'not a command that is allowed in a transaction'],
    ['Transaction', [step('get', {})], 'the kind and id of the record to get'],
    ['Transaction', [get('reservation', 'm')], 'must have the form <machine>/<name>'],
    ['Transaction', Array(1_001).fill(get('machine', 'm')), 'the transaction has 1001 commands'],
    ['Batch', [get('machine', 'm')], 'send the steps as a Transaction'],
  ])('rejects an invalid %s (%#)', (command, commands, message) => {
    const { registry } = setUp().harness.machine.kinds;
    expect(() =>
      validateCommand(registry, 'prod', command, { data: { commands } }, () => 1),
    ).toThrow(message);
  });
});
