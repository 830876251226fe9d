import { describe, expect, it, jest } from '@jest/globals';
import { recordHash } from '@metad/eventsourcing';
import { validateCommand } from '@metad/kinds/rules';
import { checkRecordBytesPerCommand } from '../checks/work.js';
import { findBlockingRecords } from '../records/constraint-violations.js';
import { machine, partitionWith, reservation, resultOf } from '../testing/control-plane.js';

const m1 = { machine: 'm1' };
const plainReservation = { ...reservation, fields: { cpu: { type: 'integer', min: 0 } } };
const step = (name: string, cpu: number) => ({
  command: 'PutReservation',
  data: { ...m1, name, cpu },
});

function withMachine(cpu = 10, child: Record<string, unknown> = reservation) {
  const log = partitionWith(machine, child);
  log.send('PutMachine', { ...m1, cpu });
  const parent = () => log.machine.lookup('machine', 'prod', 'm1')!;
  return {
    log,
    parent,
    free: () => parent().value['freeCpu'],
    reserve: (name: string, amount: number, more = {}) =>
      log.send('PutReservation', { ...m1, name, cpu: amount, ...more }),
    validate: (command: string, data: Record<string, unknown>) =>
      validateCommand(log.machine.kinds.registry, 'prod', command, { data }, () => 1),
  };
}

describe('a remainder', () => {
  it("changes in the child's entry, and the reply describes the child", () => {
    const { log, reserve, parent } = withMachine();
    expect(reserve('a', 4).outcome).toMatchObject({
      version: 2,
      record: { kind: 'reservation' },
      events: [
        { type: 'ReservationChanged' },
        { type: 'MachineChanged', data: { ...m1, cpu: 10, freeCpu: 6 } },
      ],
    });
    expect(log.applied.at(-1)?.changes.map(({ version }) => version)).toEqual([2, 3]);
    expect(log.send('DeleteReservation', { ...m1, name: 'a' }).outcome).toMatchObject({
      version: 4,
      record: null,
    });
    expect(parent()).toMatchObject({ version: 5, value: { freeCpu: 10 } });
  });

  it('leaves the parent alone if the amount stays the same', () => {
    const { reserve, parent } = withMachine();
    reserve('a', 4);
    expect([reserve('a', 4, { ttlMs: 1_000 }), reserve('b', 0)].map(resultOf)).toEqual([
      'applied',
      'applied',
    ]);
    expect(parent().version).toBe(3);
  });

  it.each([
    ['PutReservation', { ...m1, name: 'b', cpu: 7 }],
    ['PatchReservation', { ...m1, name: 'a', cpu: 11 }],
    ['PatchMachine', { ...m1, cpu: 3 }],
    ['PutMachine', { ...m1, cpu: 3, freeCpu: 3 }],
    ['SetRecord', { kind: 'machine', id: 'm1', data: { ...m1, cpu: 3, freeCpu: 3 } }],
    ['SetRecord', { kind: 'reservation', id: 'm1/b', data: { ...m1, name: 'b', cpu: 7 } }],
  ])('cannot be made negative by %s %j', (command, data) => {
    const { log, reserve } = withMachine();
    reserve('a', 4);
    const digest = log.machine.digest();
    expect(log.send(command, data).outcome).toMatchObject({
      rejection: {
        code: 'RULE_VIOLATED',
        rule: 'capacity',
        details: { field: 'freeCpu', requested: 7, available: 6 },
      },
    });
    expect(log.machine.digest()).toBe(digest);
  });

  it('is ignored in a put and invalid in a patch', () => {
    const { log, validate } = withMachine();
    const data = { ...m1, cpu: 10, freeCpu: 99 };
    expect(() => [
      validate('PutMachine', data),
      validate('PutMachine', { ...m1, cpu: 1 }),
    ]).not.toThrow();
    expect(resultOf(log.send('PutMachine', data))).toBe('noop');
    for (const freeCpu of [1, null]) {
      expect(() => validate('PatchMachine', { ...m1, freeCpu })).toThrow(
        /data.freeCpu.* is managed by metad/,
      );
    }
  });

  it('is checked after each step of a batch', () => {
    const { log, reserve, free } = withMachine();
    reserve('a', 8);
    const batch = (...commands: object[]) => log.send('Batch', { commands }).outcome;
    expect(batch(step('b', 1), step('c', 5), step('a', 0))).toMatchObject({
      rejection: { rule: 'capacity', details: { at: 1, available: 1 } },
    });
    expect(free()).toBe(2);
    const check = {
      command: 'check',
      data: { kind: 'machine', id: 'm1' },
      expect: { freeCpu: 10 },
    };
    expect(batch(step('a', 0), check, step('c', 5))).toMatchObject({ record: { key: 'm1/c' } });
    expect(log.applied.at(-1)?.changes.map(({ key }) => key)).toEqual(['m1/a', 'm1', 'm1/c']);
    expect(free()).toBe(5);
  });

  it('is not consumed by a retry or a dry run, whose last change is the child', () => {
    const { log, reserve, free } = withMachine();
    const [{ command, data }, commandId] = [step('a', 6), log.freshId()];
    const { changes } = log.machine.dryRun('prod', command, { commandId, data }, log.stamp());
    expect(changes.map(({ after }) => after?.value)).toEqual([
      { ...m1, cpu: 10, freeCpu: 4 },
      data,
    ]);
    const { outcome } = log.send(command, data, { commandId });
    expect(log.send(command, data, { commandId })).toEqual({ duplicate: true, outcome });
    reserve('b', 4);
    expect(free()).toBe(0);
  });

  it('does not count towards the size of a record, so an expiry is never rejected', () => {
    const { log, reserve, parent, free } = withMachine();
    reserve('a', 10, { ttlMs: 1_000 });
    log.settings({ recordBytesMax: recordHash({ ...parent(), value: { ...m1, cpu: 10 } }).bytes });
    expect(resultOf(log.send('PatchMachine', { ...m1, cpu: 11 }))).toBe('applied');
    expect(resultOf(log.send('PatchMachine', { ...m1, note: 'x' }))).toBe('record-bytes');
    log.settings({ recordBytesMax: 1 });
    log.now += 10_000;
    log.expire();
    expect(free()).toBe(11);
  });

  it("counts the parent's size as work of a batch and of an expiry", () => {
    const { log, reserve, validate } = withMachine(100);
    const commands = Array.from({ length: 100 }, (_, at) => step(`r${at}`, 1));
    const work = () =>
      checkRecordBytesPerCommand(log.machine.records, 'prod', validate('Batch', { commands }), 4);
    expect(work).not.toThrow();
    log.send('PatchMachine', { ...m1, note: 'x'.repeat(60_000) });
    expect(work).toThrow('split it into smaller commands');
    for (const { data } of commands) reserve(data.name, 1, { ttlMs: 1_000 });
    log.now += 10_000;
    const expired = log.expire();
    expect(expired).toBeGreaterThan(0);
    expect(expired).toBeLessThan(100);
  });

  it('does not hide its record from the paused check of a stricter declaration', () => {
    const { log } = withMachine(1);
    log.send('PutMachine', { machine: 'm2', cpu: 10 });
    const fields = { ...machine.fields, cpu: { type: 'integer', min: 0, max: 5 } };
    log.kinds({ type: 'ApplyKind', written: { ...machine, fields } });
    const scan = findBlockingRecords(log.machine, log.machine.kinds.registry.kind('machine')!);
    scan.next();
    log.send('PutReservation', { machine: 'm2', name: 'a', cpu: 1 });
    expect([...scan].filter(Boolean)).toMatchObject([{ id: 'm2' }]);
  });

  it('is kept without reading the other children, also when another option changes', () => {
    const { log, reserve, free } = withMachine(1_000);
    for (let at = 0; at < 100; at += 1) reserve(`r${at}`, 1);
    const [scans, reads] = [
      jest.spyOn(log.machine.records, 'image'),
      jest.spyOn(log.machine.records, 'get'),
    ];
    log.kinds({ type: 'ApplyKind', written: { ...reservation, indexes: ['cpu'] } });
    reserve('last', 1);
    expect(scans).not.toHaveBeenCalled();
    expect(new Set(reads.mock.calls.map(([, , key]) => key))).toEqual(new Set(['m1', 'm1/last']));
    expect(free()).toBe(899);
  });
});

describe('while `consumes` is being added', () => {
  it('a write must fit under the pending declaration, or reduce the excess', () => {
    const { log, reserve, free } = withMachine(10, plainReservation);
    reserve('a', 20);
    log.kinds({ type: 'ApplyKind', written: reservation });
    const results = [
      reserve('b', 1),
      reserve('a', 15),
      reserve('a', 9),
      log.send('PatchMachine', { ...m1, cpu: 8 }),
    ];
    expect(results.map(resultOf)).toEqual(['capacity', 'applied', 'applied', 'capacity']);
    expect(free()).toBe(10);
    log.settleKinds();
    expect(free()).toBe(1);
  });

  it('the total stays exact beyond 2^53', () => {
    const most = Number.MAX_SAFE_INTEGER;
    const { log, reserve, free } = withMachine(most, plainReservation);
    for (const name of ['a', 'b', 'c']) reserve(name, most);
    reserve('d', 2);
    log.kinds({ type: 'ApplyKind', written: reservation });
    for (const name of ['a', 'b', 'c']) reserve(name, 1);
    log.settleKinds();
    expect(free()).toBe(most - 5);
  });
});
