import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId, asRaftTerm } from '@metad/foundation';
import { validateCommand } from '@metad/kinds/rules';
import { checkRecordBytesPerCommand } from '../checks/work.js';
import { encodeJsonLogEntry } from '../command-codec.js';
import { machine, partitionWith, resultOf } from '../testing/control-plane.js';
import { partsDelayingList } from '../transactions/read-waits.js';
import { commitPart } from '../transactions/transaction-entries.js';
import type { PreparedResult } from '../transactions/transaction-results.js';

// Each kind has another name for the machine's key, and both ancestors have a `freeCpu`.
const vm = {
  ...machine,
  kind: 'vm',
  key: ['vm', 'host'],
  parent: { kind: 'machine', by: ['host'], required: true },
};
const looseVm = { ...vm, parent: { ...vm.parent, required: false } };
const amount = { type: 'integer', min: 0, default: 0 };
const taskKind = (consumes?: string) => ({
  kind: 'task',
  about: 'A task in a virtual machine',
  key: ['node', 'guest', 'name'],
  parent: { kind: 'vm', by: ['guest', 'node'], required: true },
  ttl: 'optional',
  fields: {
    cpu: { ...amount, ...(consumes && { consumes }) },
    local: { ...amount, consumes: 'freeCpu' },
  },
});
const consumer = taskKind('machine.freeCpu');
const task = (guest: string, more = {}) => ({ node: 'm', guest, name: 't', ...more });

function setUp(written = consumer) {
  const log = partitionWith(machine, vm, written);
  log.level = 5;
  log.send('PutMachine', { machine: 'm', cpu: 10 });
  for (const name of ['a', 'b']) log.send('PutVm', { host: 'm', vm: name, cpu: 8 });
  return {
    log,
    put: (guest: string, more: object) => log.send('PutTask', task(guest, more)),
    apply: (written) => log.kinds({ type: 'ApplyKind', written }),
    /** Returns the remainders of the machine and of its first virtual machine. */
    free: () =>
      [log.machine.lookup('machine', 'prod', 'm'), log.machine.lookup('vm', 'prod', 'a/m')].map(
        (record) => record?.value['freeCpu'],
      ),
  };
}

describe("an ancestor's remainder", () => {
  it('limits the children of several parents, and changes in their entries', async () => {
    const { log, put, free } = setUp();
    put('a', { cpu: 6, local: 1 });
    expect(log.applied.at(-1)?.changes.map(({ kind, version }) => `${kind} ${version}`)).toEqual([
      'task 4',
      'vm 5',
      'machine 6',
    ]);
    expect(put('b', { cpu: 5 }).outcome).toMatchObject({
      rejection: { message: 'freeCpu of machine m is 4, but the command would lower it by 5' },
    });
    expect(resultOf(put('b', { local: 9 }))).toBe('capacity');
    expect(resultOf(log.send('PatchMachine', { machine: 'm', cpu: 5 }))).toBe('capacity');
    expect(free()).toEqual([4, 7]);
    const { records } = await log.restored();
    expect(
      records.consumed.of({ kind: 'machine', namespace: 'prod', key: 'm' }, 'freeCpu').current,
    ).toBe(6n);
    log.send('DeleteTask', task('a'));
    expect(free()).toEqual([10, 8]);
  });

  it('returns at an expiry', () => {
    const { log, put, free } = setUp();
    put('a', { cpu: 6, local: 1, ttlMs: 1_000 });
    log.now += 10_000;
    expect(log.expire()).toBe(1);
    expect(free()).toEqual([10, 8]);
  });

  it("counts the ancestor's size as work of a batch and of an expiry", () => {
    const { log } = setUp();
    log.send('PatchMachine', { machine: 'm', note: 'x'.repeat(60_000) });
    const commands = Array.from({ length: 100 }, (_, at) => ({
      command: 'PutTask',
      data: task('a', { name: `t${at}`, ttlMs: 1_000 }),
    }));
    const batch = validateCommand(
      log.machine.kinds.registry,
      'prod',
      'Batch',
      { data: { commands } },
      () => 1,
    );
    expect(() => checkRecordBytesPerCommand(log.machine.records, 'prod', batch, 5)).toThrow(
      'split it',
    );
    for (const { command, data } of commands) log.send(command, data);
    log.now += 10_000;
    expect(log.expire()).toBeLessThan(100);
  });

  it('is locked by an open part, for which lists of the ancestor wait', () => {
    const { log, put, free } = setUp();
    const home = { partition: asPartitionId(2), index: asLogIndex(1), term: asRaftTerm(1) };
    const commands = [{ command: 'PutTask', data: task('a', { cpu: 6 }) }];
    const payload = {
      namespace: 'prod',
      command: 'Transaction',
      commandId: log.freshId(),
      home,
      commands,
      positions: [0],
    };
    const { part } = log.commit(
      encodeJsonLogEntry('prepare', log.stamp(), payload),
    ) as PreparedResult;
    const delaying = (kind) =>
      partsDelayingList(
        log.machine.transactions,
        part.index,
        { namespace: 'prod', kind },
        () => null,
      ).length;
    expect(['machine', 'vm'].map(delaying)).toEqual([1, 0]);
    put('b', { cpu: 6 });
    expect(free()).toEqual([10, 8]);
    log.commit(encodeJsonLogEntry('resolve', log.stamp(), commitPart(part.index, home)));
    expect(free()).toEqual([4, 8]);
    expect(resultOf(put('b', { cpu: 6 }))).toBe('capacity');
  });

  it('follows the changes of a filled kind, unless they would overdraw it', () => {
    const { log, put, apply, free } = setUp(taskKind());
    const change = (consumes?: string) => {
      apply(taskKind(consumes));
      log.settleKinds();
      return free();
    };
    for (const guest of ['a', 'b']) put(guest, { cpu: 6 });
    expect(change('machine.freeCpu')).toEqual([10, 8]);
    expect(log.machine.kinds.find('task')?.refused?.records).toMatchObject([
      { kind: 'machine', reason: 'machine m would have freeCpu -2' },
    ]);
    put('b', { cpu: 3 });
    apply(consumer);
    expect(resultOf(put('b', { cpu: 5 }))).toBe('capacity');
    expect(change('machine.freeCpu')).toEqual([1, 8]);
    expect(change('vm.freeCpu')).toEqual([10, 2]);
    expect(change()).toEqual([10, 8]);
  });
});

describe('a declaration that consumes from an ancestor', () => {
  it.each([
    [vm, 'tenant.freeCpu', 'tenant is not an ancestor of task, whose ancestors are vm, machine'],
    [vm, 'machine.cpu', 'must name a field of machine that has remainderOf; it has freeCpu'],
    [looseVm, 'machine.freeCpu', 'needs required: true for the parent of vm'],
  ])('is validated against the whole line (%#)', (between, consumes, reason) => {
    expect(() => partitionWith(machine, between, taskKind(consumes))).toThrow(reason);
  });

  it('needs feature level 5', () => {
    expect(() =>
      partitionWith(machine, vm).kinds({ type: 'ApplyKind', written: consumer }, 4),
    ).toThrow('feature level 5');
  });

  it('keeps the remainder and the required parents, also while it is pending', () => {
    const { log, apply } = setUp(taskKind());
    const plainMachine = { ...machine, fields: { cpu: machine.fields.cpu } };
    apply(consumer);
    expect(() => apply(plainMachine)).toThrow('change to kind task is in progress');
    log.settleKinds();
    expect(() => apply(plainMachine)).toThrow('the field cpu of kind task consumes it');
    expect(() => apply(looseVm)).toThrow('must stay true while kind task consumes');
  });

  it.each([0, 1])('does not race with a parent in between becoming optional (%d)', (first) => {
    const only = ({ fields: { cpu }, ...kind }) => ({ ...kind, fields: { cpu } });
    const log = partitionWith(machine, only(vm), only(taskKind()));
    const changes = [only(consumer), { ...only(looseVm), unique: [['cpu']] }];
    log.kinds({ type: 'ApplyKind', written: changes[first]! });
    expect(() => log.kinds({ type: 'ApplyKind', written: changes[1 - first]! })).toThrow(
      'is in progress',
    );
  });
});
