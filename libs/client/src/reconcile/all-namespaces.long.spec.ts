import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { MetadClient } from '../index.js';
import { ManualClock, MemoryMetad } from '../testing/index.js';

const text = { type: 'text', optional: true };
const status = { type: 'object', optional: true, fields: { address: text } };
const declare = (kind, options) =>
  parseKindDeclaration(
    { kind, about: kind, key: ['name'], fields: { cell: text, status }, ...options },
    [],
  );
const kinds = [
  declare('database', { reconciled: true, finalizers: ['cloud'], lastError: true }),
  declare('cell', {}),
];

let memory: MemoryMetad;
let fleet: MetadClient;
let clients: MetadClient[];
let calls: string[];
let errors: unknown[][];
let gates: (() => void)[];

function start(reconcile?, { finalize, client = fleet, ...options }: any = {}) {
  const onError = (error, ...names) => errors.push([error.message, ...names]);
  return client.reconcile(
    'database',
    { name: 'provision', over: '_all', onError, ...options },
    {
      reconcile(record, context) {
        calls.push(`${record.namespace}/${record.id}`);
        return reconcile?.(record, context);
      },
      ...(finalize && { finalize }),
    },
  );
}

const put = (namespace, name, data = {}) =>
  fleet.in(namespace).command('PutDatabase', { name, ...data });
const putCell = (namespace, name, data = {}) =>
  fleet.in(namespace).command('PutCell', { name, ...data });
const read = async (namespace, name) =>
  ((await fleet.in(namespace).find('GetDatabase', { name }))?.item as any)?.data;
const putMany = async (namespace, count) => {
  for (let at = 0; at < count; at += 1) await put(namespace, `db${at}`);
};
const hang = () => new Promise<void>((resolve) => gates.push(resolve));
const until = async (holds) => {
  while (!(await holds())) await new Promise((resolve) => setTimeout(resolve, 2));
};

/** Returns a client whose requests a test can list, and whose patches it can delay. */
async function connect(options = {}) {
  const { connection, clock }: any = memory.wire;
  const publish = connection.publish.bind(connection);
  const link = { subjects: [] as string[], delayed: null as (() => void)[] | null };
  connection.publish = (subject, payload, publishOptions) => {
    const send = () => publish(subject, payload, publishOptions);
    link.subjects.push(subject);
    if (link.delayed && subject.includes('PatchDatabase')) link.delayed.push(send);
    else send();
  };
  const client = await MetadClient.over(connection, {
    namespace: 'fleet',
    kinds,
    clock,
    routing: 'any',
    ...options,
  });
  clients.push(client);
  return Object.assign(link, { client });
}

beforeEach(async () => {
  memory = new MemoryMetad({ kinds, partitions: 2, gathered: 'none' });
  fleet = await memory.client('fleet');
  [clients, calls, errors, gates] = [[], [], [], []];
});

afterEach(async () => {
  const closed = Promise.all(clients.map((client) => client.close())).then(() => memory.close());
  for (const open of gates) open();
  await closed;
});

describe('a reconciler over all namespaces', () => {
  it('writes status, errors and finalizers in the namespace of each record', async () => {
    await put('acme', 'db');
    const finalize = jest.fn();
    const reconciler = start(
      ({ namespace }) => {
        if (namespace === 'broken') throw new Error('boom');
        return { status: { address: namespace } };
      },
      { finalizer: 'cloud', finalize },
    );
    await reconciler.idle();
    for (const namespace of ['globex', 'broken', 'fleet']) await put(namespace, 'db');
    await reconciler.idle();
    for (const namespace of ['acme', 'globex', 'fleet']) {
      const data = await read(namespace, 'db');
      expect(data).toMatchObject({
        status: { address: namespace },
        observedGeneration: data.generation,
      });
      expect(data.lastError).toBeUndefined();
    }
    expect((await read('broken', 'db')).lastError.message).toBe('boom');
    expect(errors[0]).toEqual(['boom', 'db', 'broken']);
    expect(reconciler.status().failing).toMatchObject([{ id: 'db', namespace: 'broken' }]);

    await fleet.in('acme').command('DeleteDatabase', { name: 'db' });
    await reconciler.idle();
    expect(finalize.mock.calls).toMatchObject([[{ namespace: 'acme' }, {}]]);
    expect(await read('acme', 'db')).toBeUndefined();
    expect((await read('globex', 'db')).deletingAt).toBeUndefined();
    expect(await fleet.leader('provision')).not.toBeNull();
    expect(await fleet.in('globex').leader('provision')).toBeNull();
  });

  it.each([false, true])(
    'keeps views and wake-ups within a namespace (freeze: %s)',
    async (freeze) => {
      for (const namespace of ['acme', 'globex']) await put(namespace, 'db', { cell: 'eu' });
      await putCell('globex', 'us', { cell: 'x' });
      const views = {};
      const reconciler = start(
        ({ namespace }, { cache }) => {
          const cells = cache('cell');
          const found = [[...cells.all()], cells.by('cell', 'x'), [cells.get('eu') ?? []].flat()];
          views[namespace] = [cells.size, ...found.map((list) => list.map(({ id }) => id))];
        },
        {
          freeze,
          indexes: { cell: ({ data }) => data.cell },
          watches: [
            {
              kind: 'cell',
              indexes: { cell: ({ data }) => data.cell },
              map: ({ id }, _, cache) => cache.by('cell', id),
            },
            { kind: 'cell', map: () => ['db'] },
          ],
        },
      );
      await reconciler.idle();
      calls = [];
      await putCell('acme', 'eu', { cell: 'x' });
      await reconciler.idle();
      expect(calls).toEqual(['acme/db']);
      expect(views).toEqual({ acme: [1, ['eu'], ['eu'], ['eu']], globex: [1, ['us'], ['us'], []] });
      expect(errors).toEqual([]);
    },
  );

  it('reports a map that returns a record of another namespace', async () => {
    for (const namespace of ['acme', 'globex']) await put(namespace, 'db');
    const map = (_record, _before, cache) => [cache.get('db', 'globex')];
    const reconciler = start(undefined, { watches: [{ kind: 'cell', map }] });
    await reconciler.idle();
    await putCell('acme', 'eu');
    await reconciler.idle();
    expect(calls).toHaveLength(2);
    expect(errors).toEqual([
      [expect.stringMatching(/namespace globex for a change in acme/), undefined],
    ]);
  });

  it('gives the handler a client and a step unchanged in the namespace of the record', async () => {
    await put('acme', 'db');
    await start(async (_record, { client, unchanged }) => {
      await client.transaction([unchanged, { command: 'PutCell', data: { name: 'eu' } }]);
    }).idle();
    expect(errors).toEqual([]);
    expect(await fleet.in('acme').find('GetCell', { name: 'eu' })).not.toBeNull();
    expect(await fleet.find('GetCell', { name: 'eu' })).toBeNull();
  });

  it('takes namespaces in turn in the initial pass', async () => {
    await putMany('big', 20);
    for (const namespace of ['acme', 'globex']) await putMany(namespace, 2);
    await start(undefined, { concurrency: 1 }).idle();
    expect(calls).toHaveLength(24);
    expect(calls.slice(6).filter((call) => !call.startsWith('big/'))).toEqual([]);
  });

  it('serves other namespaces while the calls of one hang', async () => {
    await putMany('slow', 20);
    const reconciler = start(({ namespace }) => (namespace === 'slow' ? hang() : undefined));
    await until(() => calls.length > 0);
    await put('acme', 'db');
    await until(async () => (await read('acme', 'db')).observedGeneration !== undefined);
    expect(reconciler.status()).toMatchObject({ queued: 16 });
  });

  it('stores the error of one namespace before the backlog of errors of another', async () => {
    await putMany('big', 200);
    const reconciler = start(() => Promise.reject(new Error('boom')));
    await until(() => reconciler.status().failing.length === 200);
    await put('acme', 'db');
    await until(async () => (await read('acme', 'db')).lastError !== undefined);
    const stored = await Promise.all(
      Array.from({ length: 200 }, (_, at) => read('big', `db${at}`)),
    );
    expect(stored.filter(({ lastError }) => lastError).length).toBeLessThan(200);
  });

  it('sends as much for many namespaces as for one, at its start and while it is idle', async () => {
    const countRequests = async () => {
      const { client, subjects } = await connect();
      const reconciler = start(undefined, {
        client,
        resyncMs: 10_000,
        watches: [{ kind: 'cell', map: () => [] }],
      });
      await until(() => reconciler.status().isLeader);
      await reconciler.idle();
      const watches = subjects.filter((subject) => subject.includes('.watch.')).length;
      subjects.length = 0;
      await memory.advance(60_000);
      await reconciler.idle();
      const commands = subjects.filter((subject) => subject.includes('.cmd.')).length;
      await client.close();
      return { watches, commands };
    };
    await put('customer0', 'db');
    const ofOne = await countRequests();
    for (let at = 1; at < 30; at += 1) await put(`customer${at}`, 'db');
    expect(await countRequests()).toEqual(ofOne);
    expect(Math.min(ofOne.watches, ofOne.commands)).toBeGreaterThan(0);
  });

  it('refuses a client of _all, another value of over, and a name that is in use without it', () => {
    expect(() => start(undefined, { client: fleet.in('_all') })).toThrow(/option over: '_all'/);
    expect(() => start(undefined, { over: 'acme' })).toThrow("over must be '_all'");
    start(undefined, { over: undefined });
    expect(() => start()).toThrow('name is already used by a reconciler without the option over');
  });
});

describe('fencing across namespaces', () => {
  /** Elects another leader. The former one has its own clock, and is thus like a paused process. */
  async function replaceLeader() {
    await memory.advance(20_000);
    const next = start(({ data }) => ({ status: { address: `next ${data.cell}` } }));
    await until(() => next.status().isLeader);
    await next.idle();
  }

  it('discards the result of a call that outlasts its leadership', async () => {
    await put('acme', 'db', { cell: 'eu' });
    const clock = new ManualClock();
    const former = await connect({ clock });
    const reconciler = start(() => hang().then(() => ({ status: { address: 'former' } })), {
      client: former.client,
    });
    await until(() => calls.length === 1);
    await replaceLeader();
    former.delayed = [];
    await clock.advance(20_000);
    gates[0]!();
    await reconciler.close();
    expect(former.delayed).toEqual([]);
    expect((await read('acme', 'db')).status).toEqual({ address: 'next eu' });
  });

  it('rejects a late result and a late step unchanged of an earlier generation', async () => {
    await put('acme', 'db', { cell: 'eu' });
    const former = await connect({ clock: new ManualClock() });
    former.delayed = [];
    let late;
    const reconcile = (_record, context) => {
      late ??= context;
      return { status: { address: 'former' } };
    };
    start(reconcile, { client: former.client });
    await until(() => former.delayed!.length === 1);
    await put('acme', 'db', { cell: 'us' });
    await replaceLeader();
    former.delayed[0]!();
    await expect(late.client.transaction([late.unchanged])).rejects.toMatchObject({
      code: 'PRECONDITION_FAILED',
    });
    expect((await read('acme', 'db')).status).toEqual({ address: 'next us' });
  });

  it('refuses the steps held and unchanged in another namespace', async () => {
    const write = { command: 'PutCell', data: { name: 'eu' } };
    const lock = await fleet.lock('billing');
    for (const method of ['transaction', 'batch']) {
      await expect(fleet.in('acme')[method]([lock.held, write])).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: expect.stringMatching(/`held`.* namespace fleet, but would run in acme/),
      });
    }
    await fleet.transaction([lock.held, write]);
    await lock.release();

    await put('acme', 'db');
    await put('globex', 'db');
    const seed = (_record, { client, unchanged }) =>
      client.in('acme').transaction([unchanged, write]);
    await start(seed, { client: fleet.in('globex'), over: undefined }).idle();
    expect(errors[0]?.[0]).toMatch(/`unchanged`.* namespace globex, but would run in acme/);
    expect(await fleet.in('acme').find('GetCell', { name: 'eu' })).toBeNull();
  });
});
