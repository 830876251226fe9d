import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { parseLogPosition } from '@metad/contract';
import type { Way } from '../system/contract/ways/way.js';
import { batch, callsThrough, violation } from './calls.js';

const get = (kind, id) => ['get', { kind, id }];
const site = (name, domain) => ['PutSite', { name, domain }];
const partitionsOf = ({ position }) => [...new Map(parseLogPosition(position).indexes).keys()];

/**
 * The contract of transactions. `open` connects to a service that has the kinds of
 * managed-fields.yaml. Each test has its own namespace with two machines of 10 CPUs: `home`, and
 * `other` in a partition with a higher number.
 */
export function describeTransactions(title: string, open: () => Way | Promise<Way>): void {
  let way: Way;
  let namespace: string;
  let home: string;
  let other: string;
  let partitions: number[];

  const { call, attempt, query, send, errorOf } = callsThrough(() => ({ way, namespace }));
  const commit = (...steps) => send('Transaction', batch(...steps));
  const rejectionOf = (...steps) => errorOf('Transaction', batch(...steps));
  const reserve = (machine, cpu, name = 'a') => ['PutReservation', { machine, name, cpu }];
  /** Sends idempotent steps until the reply is not that of a retry, which has no reads. */
  async function fullReplyOf(...steps) {
    const reply = await commit(...steps);
    return 'reads' in reply ? reply : fullReplyOf(...steps);
  }
  async function freeCpus() {
    const { reads } = await fullReplyOf(get('machine', home), get('machine', other));
    return reads.map(({ data }) => data.freeCpu);
  }

  describe(`a transaction ${title}`, () => {
    beforeAll(async () => {
      way = await open();
    });
    afterAll(() => way.close());
    beforeEach(async () => {
      namespace = `atomic-${randomUUID().slice(0, 8)}`;
      const machines = new Map();
      for (let at = 1; machines.size < 2; at += 1) {
        expect(at).toBeLessThan(100);
        const machine = `m${at}`;
        machines.set(partitionsOf(await send('PutMachine', { machine, cpu: 10 }))[0], machine);
      }
      partitions = [...machines.keys()].sort((a, b) => a - b);
      [home, other] = partitions.map((partition) => machines.get(partition));
    });

    it('applies the steps for which the error of a batch recommends it', async () => {
      const steps = batch(reserve(other, 3), reserve(home, 4));
      expect(await errorOf('Batch', steps)).toMatchObject({
        code: 'CROSS_PARTITION',
        message: expect.stringContaining('Transaction'),
      });
      const commandId = randomUUID();
      const reply = await send('Transaction', steps, { commandId, meta: { actor: 'scheduler' } });
      expect(new Set(partitionsOf(reply))).toEqual(new Set(partitions));
      const session = { consistency: 'session', position: reply.position };
      expect((await call('query', 'ListReservations', session)).items).toHaveLength(2);
      expect(await freeCpus()).toEqual([6, 7]);
      for (const machine of [home, other]) {
        const { items } = await query('GetHistory', { kind: 'reservation', id: `${machine}/a` });
        expect(items).toMatchObject([{ commandId, actor: 'scheduler' }]);
      }
    });

    it('skips the deletes with ifExists whose records are missing', async () => {
      const remove = (machine) => ({
        command: 'DeleteReservation',
        data: { machine, name: 'a' },
        ifExists: true,
      });
      const steps = { commands: [remove(home), remove(other), remove(other)] };
      for (const machine of [home, other]) {
        await commit(reserve(machine, 3));
        await send('Transaction', steps);
        expect(await freeCpus()).toEqual([10, 10]);
      }
      const { command, data } = remove(home);
      expect(await send('Transaction', steps, { dryRun: true })).toMatchObject({ outcome: 'noop' });
      expect(await send(command, data, { ifExists: true })).toMatchObject({ events: [] });
      expect(await errorOf(command, data, { ifExists: false })).toMatchObject({
        code: 'NOT_FOUND',
      });
      const { items } = await query('ListMachines', {
        freeCpu: { in: [9, 10] },
        sort: 'createdAt',
      });
      expect(items.map(({ id }) => id)).toEqual(expect.arrayContaining([home, other]));
    });

    it('reads records in the order of its steps, as earlier steps left them', async () => {
      const { reads, record, version } = await fullReplyOf(
        reserve(other, 1),
        get('machine', other),
        get('reservation', `${home}/a`),
        reserve(other, 2),
        get('machine', other),
        get('machine', home),
      );
      expect(reads.map((read) => read && read.data.freeCpu)).toEqual([9, null, 8, 10]);
      expect(reads[2]).toEqual((await query('GetMachine', { machine: other })).item);
      expect(record).toEqual((await query('GetReservation', { machine: other, name: 'a' })).item);
      expect(version).toBe(record.version);
      expect(await fullReplyOf(get('machine', home))).toMatchObject({
        outcome: 'noop',
        reads: [{ id: home }],
      });
    });

    it('writes nothing if either partition lacks capacity', async () => {
      expect(await rejectionOf(reserve(other, 11), reserve(home, 1))).toMatchObject(
        violation('capacity', { at: 0 }),
      );
      expect(
        await rejectionOf(reserve(home, 6), reserve(other, 1), reserve(home, 6, 'b')),
      ).toMatchObject(violation('capacity', { at: 2 }));
      expect(await freeCpus()).toEqual([10, 10]);
    });

    it('never exceeds a capacity or shows half of itself in a race', async () => {
      const both = (name) =>
        attempt('Transaction', batch(reserve(other, 3, name), reserve(home, 3, name)));
      const [first, during, ...others] = await Promise.all([
        both('a'),
        freeCpus(),
        ...['b', 'c', 'd', 'e'].map(both),
      ]);
      expect([first, ...others].flatMap(({ error }) => error?.details.rule ?? [])).toEqual([
        'capacity',
        'capacity',
      ]);
      expect(during[0]).toBe(during[1]);
      expect(await freeCpus()).toEqual([1, 1]);
    });

    it('obeys generations and finalizers', async () => {
      const web = { machine: other, name: 'web' };
      const workload = async () => (await query('GetWorkload', web)).item;
      await commit(['PutWorkload', { ...web, cpu: 2 }], reserve(home, 1));
      const { version, data } = await workload();
      expect(data.generation).toBe(version);
      const unchanged = [
        'check',
        { kind: 'workload', id: `${other}/web` },
        { generation: version },
      ];
      await commit(unchanged, ['DeleteWorkload', web], reserve(home, 2));
      expect((await workload()).data.finalizers).toEqual(['cloud', 'dns']);
      expect(await rejectionOf(unchanged, reserve(home, 3))).toMatchObject({
        code: 'PRECONDITION_FAILED',
        details: { at: 0 },
      });
      expect(
        await rejectionOf(reserve(home, 3), ['PatchWorkload', { ...web, cpu: 1 }]),
      ).toMatchObject(violation('being-deleted', { at: 1 }));
      expect(await freeCpus()).toEqual([8, 8]);
      const cleanups = ['cloud', 'dns'].map((finalizer) => [
        'FinalizeWorkload',
        { ...web, finalizer },
      ]);
      await commit(...cleanups, ['DeleteReservation', { machine: home, name: 'a' }]);
      expect(await freeCpus()).toEqual([10, 10]);
    });

    it('answers a retry with the first outcome', async () => {
      const [accepted, rejected] = [0, 1].map(() => ({ commandId: randomUUID() }));
      const steps = (name) =>
        batch(reserve(home, 1, name), reserve(other, 6, name), get('machine', home));
      const { version } = await send('Transaction', steps('a'), accepted);
      await errorOf('Transaction', steps('b'), rejected);
      await send('DeleteReservation', { machine: other, name: 'a' });
      const retry = await send('Transaction', steps('a'), accepted);
      expect(retry).toMatchObject({ outcome: 'duplicate', version });
      expect(retry).not.toHaveProperty('reads');
      expect(new Set(partitionsOf(retry))).toEqual(new Set(partitions));
      expect(await errorOf('Transaction', steps('b'), rejected)).toMatchObject(
        violation('capacity', { at: 1 }),
      );
      expect(await errorOf('Transaction', steps('c'), accepted)).toMatchObject({
        code: 'COMMAND_ID_REUSED',
      });
      expect(await freeCpus()).toEqual([9, 10]);
    });

    it('evaluates every part of a dry run, and stores nothing', async () => {
      const dryRun = (cpu) =>
        attempt(
          'Transaction',
          batch(reserve(home, 1), reserve(other, cpu), get('machine', other)),
          { dryRun: true },
        );
      const reply = await dryRun(2);
      expect(reply).toMatchObject({ dryRun: true, reads: [{ data: { freeCpu: 8 } }] });
      expect(reply.changes).toHaveLength(4);
      expect((await dryRun(11)).error).toMatchObject(violation('capacity', { at: 1 }));
      expect(await freeCpus()).toEqual([10, 10]);
    });

    it('is rejected if it is malformed, too long or late', async () => {
      const valid = [reserve(home, 1), reserve(other, 1)];
      const codeOf = async (...steps) => (await rejectionOf(...valid, ...steps)).code;
      expect(await codeOf(['Transaction', batch(...valid)])).toBe('INVALID_ARGUMENT');
      expect(await codeOf(get('reservation', home))).toBe('INVALID_ARGUMENT');
      expect(await codeOf(get('nothing', home))).toBe('UNKNOWN_KIND');
      expect(await codeOf(...Array(127).fill(get('machine', home)))).toBe('TOO_LARGE');
      expect(
        await errorOf('Transaction', batch(...valid), { deadline: '2020-01-01T00:00:00Z' }),
      ).toMatchObject({ code: 'DEADLINE_EXCEEDED' });
      expect(await freeCpus()).toEqual([10, 10]);
    });

    it('keeps a value unique in the namespace for every kind of request', async () => {
      const taken = violation('unique', { fields: ['domain'] });
      await send(...site('a', 'one'));
      await commit(site('b', 'two'), reserve(home, 1));
      expect(await errorOf(...site('c', 'one'))).toMatchObject(taken);
      expect(await errorOf(...site('c', 'one'), { dryRun: true })).toMatchObject(taken);
      expect(await errorOf('Batch', batch(site('c', 'two')))).toMatchObject(taken);
      expect(
        await rejectionOf(reserve(other, 1), site('c', 'new'), site('d', 'new')),
      ).toMatchObject(taken);
      await commit(site('a', 'two'), site('b', 'one'));
      await send('DeleteSite', { name: 'a' });
      const race = await Promise.all(['c', 'd', 'e'].map((name) => attempt(...site(name, 'two'))));
      expect(race.filter(({ error }) => !error).flatMap(partitionsOf)).toHaveLength(1);
      expect((await query('ListSites', {})).items.map(({ data }) => data.domain)).toEqual([
        'one',
        'two',
      ]);
      expect(await freeCpus()).toEqual([9, 10]);
    });
  });
}
