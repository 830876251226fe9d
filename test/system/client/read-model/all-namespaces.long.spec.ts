// Read models over all namespaces, on `MemoryMetad`.
import { describe, expect, it } from '@jest/globals';
import { MemoryMetad } from '@metad/client/testing';
import { eventually } from '../../../fixtures/eventually.js';
import { billModel, billsOf, leave, use } from './bill-model.js';
import { untilState, useModelRig } from './model-rig.js';

const rig = useModelRig({ gathered: '*' });

const CUSTOMERS = Array.from({ length: 20 }, (_, at) => `c${String(at).padStart(2, '0')}`);
const OTHERS = CUSTOMERS.slice(1);
const billed = (count: number, customers = OTHERS) => customers.map((one) => `${one}*${count}`);

const start = (options = {}) => rig.start(billModel(options), { namespace: 'fleet' });

async function erase(namespace: string): Promise<void> {
  await leave(rig.client, namespace);
  await rig.memory.erase({ namespace });
}

const untilBills = (handle, bills: string[]) =>
  eventually('the erased rows are gone', async () => {
    await untilState(handle, 'following');
    return !(await billsOf(handle)).includes('c00*1');
  }).then(async () => expect(await billsOf(handle)).toEqual(bills));

describe('a history model whose client has _all', () => {
  it('is refused', async () => {
    await expect(rig.start(billModel({ over: undefined }), { namespace: '_all' })).rejects.toThrow(
      /could keep the rows of an erased namespace.*home namespace/,
    );
  });

  it('of an earlier release keeps its version and its rows when it gains over', async () => {
    await use(rig.client, 'n1', ...CUSTOMERS);
    const released = await start();
    await released.ready();
    await rig.stop(released);
    // Such a model has stored neither a home nor the names of its namespaces.
    await rig.sql(`DROP TABLE bill_v1.metad_namespaces;
      UPDATE bill_v1.metad_state SET state = (state::jsonb - 'home')::text WHERE name = 'model'`);
    await rig.memory.trim();
    await erase('c00');
    await untilBills(await start(), billed(1));
  });
});

describe('a model over _all', () => {
  it.each([false, true])('erases one customer without a job (trimmed: %s)', async (isTrimmed) => {
    const erased = [];
    const bill = await start({ hooks: { beforeErasure: (one) => erased.push(one) } });
    await bill.ready();
    await bill.waitFor(await use(rig.client, 'n1', ...CUSTOMERS));
    await untilState(bill, 'following');
    if (isTrimmed) await rig.memory.trim();
    await erase('c00');
    await untilBills(bill, billed(1));
    const [{ state }] = await rig.sql(`SELECT state FROM bill_v1.metad_state WHERE name = 'model'`);
    expect(JSON.parse(state)).toMatchObject({ format: 1, job: null, outcomes: [{}] });
    expect([erased, rig.warnings, rig.errors]).toEqual([['c00'], [], []]);

    if (!isTrimmed) expect(await bill.verify()).toMatchObject({ differingRows: 0 });
    const next = await start({ version: 2 });
    if (isTrimmed) await untilState(next, 'waiting').then(() => next.activate());
    await next.ready();
    expect(await billsOf(next)).toEqual(billed(isTrimmed ? 0 : 1));
  });

  it('receives the erasure of a spread namespace from each partition', async () => {
    await rig.memory.close();
    rig.memory = new MemoryMetad({ partitions: 3, gathered: 'none' });
    rig.client = await rig.memory.client('prod');
    const erased = [];
    const bill = await start({ hooks: { beforeErasure: (one) => erased.push(one) } });
    await bill.ready();
    await bill.waitFor(await use(rig.client, 'n1', ...CUSTOMERS));
    await erase('c00');
    await untilBills(bill, billed(1));
    expect([erased, rig.warnings]).toEqual([['c00', 'c00', 'c00'], []]);
    expect(await bill.verify()).toMatchObject({ differingRows: 0 });
  });

  it('passes the namespace of an erased record', async () => {
    const bill = await start();
    await use(rig.client, 'n1', 'c00', 'c01');
    await bill.ready();
    await leave(rig.client, 'c00');
    await rig.memory.erase({ namespace: 'c00', kind: 'resource', id: 'db/db' });
    await untilBills(bill, ['c01*1']);
  });

  it('continues in all partitions after a restore', async () => {
    await use(rig.client, 'n1', ...CUSTOMERS);
    const bill = await start();
    await bill.ready();
    await rig.memory.trim();
    await untilState(bill, 'following');
    await rig.memory.restore(await rig.memory.backup());
    await bill.waitFor(await use(rig.client, 'n2', ...CUSTOMERS));
    await untilState(bill, 'following');
    expect(await billsOf(bill)).toEqual(billed(2, CUSTOMERS));
  });

  it('names the namespace of a failure, and skips only that one', async () => {
    const fail = () => Promise.reject(new Error('no'));
    const bill = await start({ hooks: { beforeErasure: fail } });
    await bill.ready();
    await use(rig.client, 'n1', 'c00', 'c01');
    for (const namespace of ['c00', 'c01']) await erase(namespace);
    const skipped = [];
    while (skipped.length < 2) {
      const lastError = await eventually('a further erasure fails', async () => {
        const { lastError: error } = await bill.status();
        return error !== null && !skipped.includes(error.namespace) && error;
      });
      expect(lastError.record).toEqual({ kind: '_namespace', id: lastError.namespace });
      skipped.push(lastError.namespace);
      await bill.skip(lastError);
    }
    expect(skipped.sort()).toEqual(['c00', 'c01']);
  });

  it('needs no onNamespaceErased for records, and starts no job', async () => {
    const bill = await start({ needs: 'records', without: ['onNamespaceErased'] });
    await bill.ready();
    await use(rig.client, 'n1', 'c00');
    await erase('c00');
    await untilState(bill, 'following');
    const [{ state }] = await rig.sql(`SELECT state FROM bill_v1.metad_state WHERE name = 'model'`);
    expect(JSON.parse(state)).toMatchObject({ job: null, outcomes: [{}] });
  });

  it('rejects a declaration that cannot work', async () => {
    await expect(start({ without: ['onNamespaceErased'] })).rejects.toThrow(
      'Bill needs the method onNamespaceErased',
    );
    await expect(start({ over: 'c00' })).rejects.toThrow("must be '_all'");
    await expect(rig.start(billModel(), { namespace: '_all' })).rejects.toThrow('home namespace');
  });

  it('needs a new version to gain or lose over, and another schema for another home', async () => {
    await start({ over: undefined });
    await expect(start()).rejects.toThrow(/fleet, and is now _all\. Raise the version/);
    await start({ version: 2 });
    await expect(start({ version: 2, over: undefined })).rejects.toThrow('Raise the version');
    await expect(rig.start(billModel({ version: 2 }), { namespace: 'shop' })).rejects.toThrow(
      /home was fleet, and is now shop\. Set schemaPrefix/,
    );
  });
});

describe('resume of a model over _all', () => {
  const namesInSchema = async () =>
    (
      await rig.sql(
        "SELECT * FROM bill_v1.metad_namespaces WHERE namespace !~ '^erased-' ORDER BY 1, 2",
      )
    ).map(({ feed, namespace }) => `${feed} ${namespace}`);

  const untilResumable = (handle) =>
    eventually('it can resume', async () => {
      const { state, gapIfResumed } = await handle.status();
      return state === 'waiting' && gapIfResumed;
    });

  it('erases a customer although the tables have followed a backup that was too early', async () => {
    await use(rig.client, 'n0', 'kept');
    // This erasure is in both backups, and concerns an earlier owner of the name.
    await erase('kept');
    await use(rig.client, 'n1', 'gone', 'kept');
    const early = rig.memory.backup();
    await erase('gone');
    const right = rig.memory.backup();
    await rig.memory.restore(early);
    const bill = await start();
    // The abandoned log passes the index and the time of the erasure.
    await rig.memory.advance(60_000);
    for (const node of ['n2', 'n3', 'n4'])
      await bill.waitFor(await use(rig.client, node, 'gone', 'kept'));
    await rig.memory.restore(right);
    expect(await untilResumable(bill)).toMatchObject({ since: null, hasLostEvents: true });
    await bill.resume();
    await bill.waitFor(await use(rig.client, 'n5', 'kept'));
    expect(await billsOf(bill)).toEqual(['kept*5']);
  });

  it('delivers a missed erasure once to two instances', async () => {
    await use(rig.client, 'n1', 'gone', 'kept');
    const first = await start();
    await first.ready();
    await rig.stop(first);
    await erase('gone');
    await rig.memory.trim();
    let calls = 0;
    // The call lasts until the other instance waits for the same row.
    const beforeErasure = async () => {
      if ((calls += 1) > 1) return;
      await eventually(
        'the other instance has the erasure too',
        async () => (await rig.sql('SELECT FROM pg_locks WHERE NOT granted')).length > 0,
      );
    };
    const both = [
      await start({ hooks: { beforeErasure } }),
      await start({ hooks: { beforeErasure } }),
    ];
    await untilResumable(both[0]);
    await both[0].resume();
    await eventually('the rows are erased', async () => (await billsOf(both[0])).length === 1);
    for (const [at, bill] of both.entries())
      await bill.waitFor(await use(rig.client, `m${at}`, 'kept'));
    expect([calls, await billsOf(both[1]), rig.errors]).toEqual([1, ['kept*3'], []]);
  });

  it('delivers the erasures of namespaces within the gap, and no others', async () => {
    await use(rig.client, 'n1', 'built', 'kept', 'reused', 'later');
    const first = await start();
    await first.ready();
    await erase('reused');
    await first.waitFor(await use(rig.client, 'n1', 'followed', 'reused'));
    await rig.stop(first);
    await erase('built');
    await erase('followed');
    await rig.memory.trim();
    await erase('later');

    const erased = [];
    let isFailing = false;
    const beforeErasure = (one) => {
      if (isFailing) throw new Error('not now');
      erased.push(one);
    };
    const second = await start({ hooks: { beforeErasure } });
    await untilResumable(second);
    isFailing = true;
    await second.resume();
    const { lastError } = await untilState(second, 'failing');
    expect(lastError.record).toEqual({ kind: '_namespace', id: 'built' });
    await rig.stop(second);

    isFailing = false;
    erased.length = 0;
    const third = await start({ hooks: { beforeErasure } });
    await third.waitFor(await use(rig.client, 'n2', 'kept'));
    expect(erased).toEqual(['built', 'followed', 'later']);
    expect(await billsOf(third)).toEqual(['kept*2', 'reused*1']);
    expect(await namesInSchema()).toEqual(['live kept', 'live reused']);
    const [{ state }] = await rig.sql(`SELECT state FROM bill_v1.metad_state WHERE name = 'live'`);
    expect(JSON.parse(state).missedErasures).toEqual([]);
  });
});
