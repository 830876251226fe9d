import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { MIN_TTL_MS } from '@metad/kinds';
import { parseAllDocuments } from 'yaml';
import { eventually } from '../fixtures/eventually.js';
import type { Way } from '../system/contract/ways/way.js';
import { batch, callsThrough, violation } from './calls.js';

export const KINDS_FILE = join(import.meta.dirname, 'managed-fields.yaml');
export const KINDS = parseAllDocuments(readFileSync(KINDS_FILE, 'utf8')).map((one) => one.toJS());

const m1 = { machine: 'm1' };
const [a, b, web] = ['a', 'b', 'web'].map((name) => ({ ...m1, name }));
const volume = { ...web, volume: 'data' };
const status = { phase: 'running', address: 'web.example' };

const invalid = (field: string) => ({
  code: 'INVALID_ARGUMENT',
  message: expect.stringContaining(field),
});
const unmet = { code: 'PRECONDITION_FAILED' };

/**
 * The contract of capacity, key patterns, comparisons, generations and finalizers. `open` connects
 * to a service that has `KINDS`. Each test has its own namespace, with a machine of 10 CPUs.
 */
export function describeManagedFields(title: string, open: () => Way | Promise<Way>): void {
  let way: Way;
  let namespace: string;

  const { query, send, errorOf } = callsThrough(() => ({ way, namespace }));
  const write = async (name, data, more = {}) => (await send(name, data, more)).record.data;
  const machine = async () => (await query('GetMachine', m1)).item;
  const freeCpu = async () => (await machine()).data.freeCpu;
  const workload = async () => (await query('GetWorkload', web)).item;
  const finalize = (finalizer) => send('FinalizeWorkload', { ...web, finalizer });
  async function freeCpuHistory() {
    const { items } = await query('GetHistory', { kind: 'machine', id: 'm1' });
    return items.map(({ record }) => record.data.freeCpu);
  }

  describe(`managed fields ${title}`, () => {
    beforeAll(async () => {
      way = await open();
    });
    afterAll(() => way.close());
    beforeEach(async () => {
      namespace = `managed-${randomUUID().slice(0, 8)}`;
      await send('PutMachine', { ...m1, cpu: 10 });
    });

    describe('a remainder', () => {
      it('follows the children of all kinds, in lookups, history and lists', async () => {
        await send('PutMachine', { machine: 'm2', cpu: 10 });
        await send('PutReservation', { ...a, cpu: 3 });
        await send('PutWorkload', { ...web, cpu: 2 });
        await send('PatchReservation', { ...a, cpu: 8 });
        await send('PutReservation', { ...a, cpu: 1 });
        await send('DeleteReservation', a);
        expect(await freeCpu()).toBe(8);
        expect(await freeCpuHistory()).toEqual([10, 7, 5, 0, 7, 8]);
        const { items } = await query('ListMachines', { freeCpu: { gte: 9 } });
        expect(items.map(({ id }) => id)).toEqual(['m2']);
      });

      it("changes in the child's entry, whose reply has the child's record", async () => {
        const before = await machine();
        const { record, version, events } = await send('PutReservation', { ...a, cpu: 3 });
        expect(record).toMatchObject({ kind: 'reservation', id: 'm1/a', version });
        const after = await machine();
        expect(after.version).toBeGreaterThan(before.version);
        expect(after.updatedAt).toBe(record.updatedAt);
        expect(events).toContainEqual({ type: 'MachineChanged', data: after.data });
      });

      it('is untouched by a repeated command, a dry run and a change of another field', async () => {
        const commandId = randomUUID();
        await send('PutReservation', { ...a, cpu: 3 }, { commandId });
        const before = await machine();
        await send('PutReservation', { ...a, cpu: 3 }, { commandId });
        await send('PutReservation', { ...b, cpu: 7 }, { dryRun: true });
        await send('PatchReservation', { ...a, purpose: 'tests' });
        expect(await machine()).toEqual(before);
        await send('PutReservation', { ...b, cpu: 7 });
      });

      it('never falls below zero', async () => {
        await send('PutReservation', { ...a, cpu: 6 });
        const before = await machine();
        for (const dryRun of [true, false]) {
          expect(await errorOf('PutReservation', { ...b, cpu: 5 }, { dryRun })).toMatchObject(
            violation('capacity', { field: 'freeCpu', requested: 5, available: 4 }),
          );
        }
        for (const [name, data] of [
          ['PatchReservation', { ...a, cpu: 11 }],
          ['PutWorkload', { ...web, cpu: Number.MAX_SAFE_INTEGER }],
          ['PatchMachine', { ...m1, cpu: 5 }],
          ['PutMachine', { ...m1, cpu: 5 }],
        ]) {
          expect(await errorOf(name, data)).toMatchObject(violation('capacity'));
        }
        expect(await machine()).toEqual(before);
        expect(await write('PatchMachine', { ...m1, cpu: 6 })).toMatchObject({ freeCpu: 0 });
      });

      it('counts records through a default of 1, also when they arrive at once', async () => {
        const errors = await Promise.all(
          [...'abcde'].map((name) => errorOf('PutReservation', { ...m1, name, cpu: 1 })),
        );
        const full = violation('capacity', { field: 'freeSlots', requested: 1, available: 0 });
        expect(errors.filter(Boolean)).toMatchObject([full, full]);
        expect((await machine()).data).toMatchObject({ freeCpu: 7, freeSlots: 0 });
      });

      it('is checked at each step of a batch', async () => {
        await send('PutReservation', { ...a, cpu: 6 });
        const grow = ['PatchReservation', { ...a, cpu: 7 }];
        const reserve = ['PutReservation', { ...b, cpu: 4 }];
        const release = ['DeleteReservation', a];
        expect(await errorOf('Batch', batch(grow, reserve, release))).toMatchObject(
          violation('capacity', { available: 3 }),
        );
        expect(await freeCpu()).toBe(4);
        await send('Batch', batch(grow, release, reserve, ['PutMachine', { ...m1, cpu: 5 }]));
        expect(await freeCpu()).toBe(1);
      });

      it('grows when a child expires', async () => {
        await send('PutReservation', { ...a, cpu: 3, ttlMs: MIN_TTL_MS });
        await way.advance?.(MIN_TTL_MS);
        await eventually('the capacity is free', async () => (await freeCpu()) === 10);
        expect(await freeCpuHistory()).toEqual([10, 7, 10]);
      });
    });

    describe('a managed field', () => {
      const managed = {
        freeDisk: 999,
        generation: 999_999,
        deletingAt: '2030-01-01T00:00:00.000Z',
        finalizers: ['cloud'],
      };

      it('is ignored in a put, so that a record can be written back', async () => {
        const data = { ...web, cpu: 1, ...managed, observedGeneration: 1 };
        const { record, version: generation } = await send('PutWorkload', data);
        expect(record.data).toEqual({ ...web, cpu: 1, disk: 100, freeDisk: 100, generation });
        await send('PutWorkload', record.data);
        await send('PutWorkload', data);
        expect(await workload()).toEqual(record);
      });

      it('cannot be set or removed by a patch', async () => {
        await send('PutWorkload', { ...web, cpu: 1 });
        for (const [field, given] of Object.entries(managed)) {
          for (const value of [given, null]) {
            const error = await errorOf('PatchWorkload', { ...web, [field]: value });
            expect(error).toMatchObject(invalid(field));
          }
        }
      });
    });

    it('a key must match its pattern', async () => {
      const put = ['PutMachine', { machine: 'other', cpu: 1 }] as const;
      expect(await errorOf(...put)).toMatchObject(invalid('machine'));
      expect(await errorOf('Batch', batch(put))).toMatchObject(invalid('machine'));
    });

    describe('a comparison in expect', () => {
      const errorWith = (expect) => errorOf('PatchMachine', { ...m1, rack: 'r1' }, { expect });

      it('compares numbers', async () => {
        for (const freeCpu of [{ gt: 10 }, { lt: 10 }, { ne: 10 }, { gte: 1, lte: 9 }]) {
          expect(await errorWith({ freeCpu })).toMatchObject(unmet);
        }
        for (const freeCpu of [{ gte: 10, lte: 10 }, { gt: 9, lt: 11 }, { ne: 9 }, 10]) {
          expect(await errorWith({ freeCpu })).toBeUndefined();
        }
      });

      it('compares times in any zone, and finds an absent field in no range', async () => {
        const eleven = '2030-01-01T13:00:00+02:00';
        expect(await errorWith({ servicedAt: { lt: eleven } })).toMatchObject(unmet);
        await send('PatchMachine', { ...m1, servicedAt: '2030-01-01T12:00:00Z' });
        expect(await errorWith({ servicedAt: { lt: eleven } })).toMatchObject(unmet);
        expect(await errorWith({ servicedAt: { gt: eleven } })).toBeUndefined();
      });

      it('sees the earlier steps of a batch', async () => {
        const leavingFive = (cpu) =>
          batch(
            ['PutReservation', { ...a, cpu }],
            ['check', { kind: 'machine', id: 'm1' }, { freeCpu: { gte: 5 } }],
          );
        expect(await errorOf('Batch', leavingFive(6))).toMatchObject(unmet);
        await send('Batch', leavingFive(5));
      });

      it('is rejected if it is malformed or names a text field', async () => {
        for (const freeCpu of [{}, { above: 1 }, { gte: 'five' }]) {
          expect(await errorWith({ freeCpu })).toMatchObject(invalid('freeCpu'));
        }
        expect(await errorWith({ rack: { gte: 'a' } })).toMatchObject(invalid('rack'));
      });
    });

    describe('a reconciled record', () => {
      let generation: number;
      beforeEach(async () => {
        ({ generation } = await write('PutWorkload', { ...web, cpu: 2 }));
      });

      it('gets a generation only when its desired state changes', async () => {
        const observed = { status, observedGeneration: generation };
        await send('PatchWorkload', { ...web, ...observed }, { expect: { generation } });
        await send('PutVolume', { ...volume, size: 30 });
        await send('ClaimWorkload', { ...web, owner: 'worker' });
        await send('ReleaseWorkload', { ...web, owner: 'worker' });
        expect((await workload()).data).toMatchObject({ ...observed, generation, freeDisk: 70 });
        const { record, version } = await send('PatchWorkload', { ...web, cpu: 3 });
        expect(record.data).toMatchObject({ ...observed, generation: version });
        expect(version).toBeGreaterThan(generation);
      });

      it('keeps its status unless a put has another one or a patch removes it', async () => {
        const observed = { status, observedGeneration: generation };
        const { record } = await send('PatchWorkload', { ...web, ...observed });
        await send('PutWorkload', { ...web, cpu: 2 });
        expect(await workload()).toEqual(record);
        const resized = await write('PutWorkload', { ...web, cpu: 3 });
        expect(resized).toMatchObject(observed);
        const failed = { ...web, cpu: 3, status: { phase: 'failed' } };
        expect(await write('PutWorkload', failed)).toEqual({ ...resized, ...failed });
        expect(await write('PatchWorkload', { ...web, status: null })).not.toHaveProperty('status');
      });

      it('rejects a patch that would leave its status incomplete', async () => {
        const error = await errorOf('PatchWorkload', { ...web, status: { address: 'x' } });
        expect(error).toMatchObject(violation('record-fits'));
      });

      it('cannot be finalized before its deletion', async () => {
        const error = await errorOf('FinalizeWorkload', { ...web, finalizer: 'cloud' });
        expect(error).toMatchObject(violation('not-being-deleted'));
      });

      it('stays, and holds its capacity, until the last finalizer is removed', async () => {
        const { record, version } = await send('DeleteWorkload', web);
        expect(record.data).toMatchObject({
          deletingAt: record.updatedAt,
          finalizers: ['cloud', 'dns'],
          generation: version,
        });
        const { record: rest } = await finalize('dns');
        expect(rest.data).toEqual({ ...record.data, finalizers: ['cloud'] });
        await send('DeleteWorkload', web);
        await finalize('dns');
        expect(await workload()).toEqual(rest);
        expect(await freeCpu()).toBe(8);
        const { events } = await finalize('cloud');
        expect(events.map(({ type }) => type)).toContain('WorkloadDeleted');
        expect((await query('GetWorkload', web)).error).toMatchObject({ code: 'NOT_FOUND' });
        expect(await freeCpu()).toBe(10);
      });

      it('accepts only status and ownership changes while it is being deleted', async () => {
        const deleting = await write('DeleteWorkload', web);
        for (const [name, data] of [
          ['PutWorkload', { ...web, cpu: 3 }],
          ['PatchWorkload', { ...web, cpu: 3 }],
          ['PutVolume', { ...volume, size: 0 }],
        ]) {
          expect(await errorOf(name, data)).toMatchObject(violation('being-deleted'));
        }
        const observedGeneration = deleting.generation;
        await send('PutWorkload', { ...web, cpu: 2, status });
        await send('PatchWorkload', { ...web, observedGeneration });
        await send('ClaimWorkload', { ...web, owner: 'worker' });
        expect((await workload()).data).toEqual({ ...deleting, status, observedGeneration });
        await finalize('cloud');
        expect((await finalize('dns')).record).toBeNull();
      });

      it('begins its deletion despite children, and ends it only without them', async () => {
        await send('PutVolume', { ...volume, size: 30 });
        await send('DeleteWorkload', web);
        await finalize('cloud');
        const error = await errorOf('FinalizeWorkload', { ...web, finalizer: 'dns' });
        expect(error).toMatchObject({ code: 'RULE_VIOLATED' });
        await send('PatchVolume', { ...volume, size: 20 });
        expect((await workload()).data).toMatchObject({ freeDisk: 80, finalizers: ['dns'] });
        await send('DeleteVolume', volume);
        expect((await finalize('dns')).record).toBeNull();
      });

      it('starts anew when it is created again, and rejects late writes', async () => {
        await send('PatchWorkload', { ...web, status, observedGeneration: generation });
        const deleting = await write('DeleteWorkload', web);
        await finalize('cloud');
        await finalize('dns');
        const again = await write('PutWorkload', { ...web, cpu: 2 });
        expect(again.generation).toBeGreaterThan(deleting.generation);
        expect(again.status ?? again.observedGeneration ?? again.deletingAt).toBeUndefined();
        const late = await errorOf('PatchWorkload', { ...web, status }, { expect: { generation } });
        expect(late).toMatchObject(unmet);
        await send('DeleteWorkload', web);
        const cleanup = { ...web, finalizer: 'dns' };
        const old = { expect: { generation: deleting.generation } };
        expect(await errorOf('FinalizeWorkload', cleanup, old)).toMatchObject(unmet);
      });
    });
  });
}
