import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { eventually } from '../../../../test/fixtures/eventually.js';
import { MetadClient } from '../index.js';
import { ManualClock, MemoryMetad } from '../testing/index.js';

const status = { type: 'json', optional: true };
const declare = (kind, options) =>
  parseKindDeclaration({ kind, about: kind, key: ['name'], fields: { status }, ...options }, []);
const kinds = [declare('database', { reconciled: true }), declare('cell', {})];
const LOST = ['lost0', 'lost1', 'lost2'];
const gathered = `*,fleet=1,acme=2,${LOST.map((one) => `${one}=3`).join()},-wide`;

let memory: MemoryMetad;
let fleet: MetadClient;
/** The client of the reconciler, and the clock of its watches and probes. */
let backEnd: MetadClient;
let watchClock: ManualClock;
/** The bodies of the client's requests on watch subjects. */
let requests: any[];
let calls: string[];
let errors: any[];
let gates: (() => void)[];

function start(reconcile?, options = {}) {
  return backEnd.reconcile(
    'database',
    { name: 'provision', over: '_all', onError: (error) => errors.push(error), ...options },
    {
      async reconcile(record, context) {
        calls.push(`${record.namespace}/${record.id}`);
        return (await reconcile?.(record, context)) ?? { status: { isDone: true } };
      },
    },
  );
}

const put = (namespace, name = 'db') => fleet.in(namespace).command('PutDatabase', { name });
const isDone = async (namespace, name = 'db') =>
  ((await fleet.in(namespace).query('GetDatabase', { name })).item as any).data.status?.isDone;
const untilDone = (namespace, name = 'db') =>
  eventually(`${name} in ${namespace} is reconciled`, () => isDone(namespace, name));
const hang = () => new Promise<void>((resolve) => gates.push(resolve));
const probes = () => requests.filter(({ probe }) => probe).length;
const opened = () => requests.filter(({ watchId }) => watchId);

/** Lets the interval of the probes pass until a condition holds. */
const probeUntil = (what: string, holds) =>
  eventually(what, async () => {
    await watchClock.advance(3_000);
    return holds();
  });

async function connect(options = {}) {
  const { connection, clock }: any = memory.wire;
  const publish = connection.publish.bind(connection);
  connection.publish = (subject, payload, publishOptions) => {
    const request = subject.includes('.watch._all') && JSON.parse(String(payload));
    if (request) requests.push(request);
    publish(subject, payload, publishOptions);
  };
  // The time of the watches stands still, so that none of them counts as silent.
  const forWatches = { now: () => 0, monotonic: () => 0, after: watchClock.after.bind(watchClock) };
  const wire = { kinds, clock: { ...clock, forWatches } };
  backEnd = await MetadClient.over(connection, { namespace: 'fleet', ...wire, ...options });
}

beforeEach(async () => {
  memory = new MemoryMetad({ kinds, partitions: 3, gathered });
  fleet = await memory.client('fleet');
  [requests, calls, errors, gates] = [[], [], [], []];
  watchClock = new ManualClock();
  // A write to the lost partition must not end by its timeout.
  await connect({ timeoutMs: 600_000 });
});

afterEach(async () => {
  const closed = backEnd.close().then(() => memory.close());
  for (const open of gates) open();
  await closed;
});

describe('a reconciler over all namespaces that starts while a partition is lost', () => {
  beforeEach(async () => {
    for (const namespace of ['acme', 'lost0', 'wide']) await put(namespace);
    expect(memory.losePartitionOf('lost0')).toBe(3);
  });

  it('serves the gathered namespaces of the others, and all of them after its return', async () => {
    const fences = new Set();
    const watches = [{ kind: 'cell', map: () => [] }];
    const reconciler = start((_record, { fence }) => void fences.add(fence), { watches });
    await probeUntil('acme is reconciled', () => isDone('acme'));
    await put('acme', 'later');
    await untilDone('acme', 'later');
    await watchClock.advance(30_000);
    await reconciler.idle();
    expect(calls).toEqual(['acme/db', 'acme/later']);
    expect(reconciler.status()).toMatchObject({ isLeader: true, unavailablePartitions: [3] });
    expect(opened().slice(-2)).toMatchObject([{ without: [3] }, { without: [3] }]);

    memory.recoverPartitions();
    await probeUntil('lost0 is reconciled', () => isDone('lost0'));
    await untilDone('wide');
    expect(reconciler.status()).not.toHaveProperty('unavailablePartitions');
    expect(fences.size).toBe(1);
    expect(errors).toMatchObject([
      {
        code: 'NO_LEADER',
        message:
          'partition 3 is unavailable, so the namespaces with records there are not reconciled',
        details: { unavailablePartitions: [3] },
      },
    ]);
  });

  it('does not report a record of the lost partition as absent', async () => {
    const seen = {};
    start((_record, { cache }) => {
      for (const namespace of ['fleet', 'lost0']) {
        try {
          seen[namespace] = cache('database').get('db', namespace);
        } catch (error) {
          seen[namespace] = error.code;
        }
      }
    });
    await probeUntil('acme is reconciled', () => isDone('acme'));
    expect(seen).toEqual({ fleet: null, lost0: 'NO_LEADER' });
  });

  it('goes on beside a call that ignores the reload, and waits for that call when it closes', async () => {
    const reconciler = start(({ namespace }) => (namespace === 'acme' ? hang() : undefined));
    await probeUntil('the call hangs', () => gates.length === 1);
    memory.recoverPartitions();
    await probeUntil('lost0 is reconciled', () => isDone('lost0'));
    expect(calls.filter((one) => one === 'acme/db')).toHaveLength(1);

    const closing = reconciler.close();
    await put('fleet');
    expect(await fleet.leader('provision')).not.toBeNull();
    gates.pop()();
    await closing;
    expect(await fleet.leader('provision')).toBeNull();
  });

  it('probes on the subject of its kind if it may use no other', async () => {
    await backEnd.close();
    await connect({ watchKinds: true });
    start();
    await probeUntil('acme is reconciled', () => isDone('acme'));
  });
});

describe('a running reconciler over all namespaces', () => {
  it('sends no probe while its caches are live', async () => {
    await start().idle();
    await watchClock.advance(30_000);
    expect(probes()).toBe(0);
  });

  it('gives the slots of its writes to a lost partition to the other namespaces', async () => {
    for (const namespace of LOST) for (const name of 'abcd') await put(namespace, name);
    start(({ namespace }) => (gates.length < 8 && namespace !== 'acme' ? hang() : undefined));
    await eventually('all slots are taken', () => gates.length === 8);
    memory.losePartitionOf('lost0');
    for (const open of gates) open();
    await put('acme');
    await untilDone('acme');
    expect(probes()).toBe(0);

    memory.recoverPartitions();
    for (const namespace of LOST) for (const name of 'abcd') await untilDone(namespace, name);
  });

  it('keeps its caches, and suspends only the namespaces that are gathered in the lost partition', async () => {
    await put('lost0');
    const reconciler = start(() => ({ requeueAfterMs: 5 }));
    await eventually('lost0 is polled', () => calls.length > 1);
    memory.losePartitionOf('lost0');
    await probeUntil('the partition is named', () => reconciler.status().unavailablePartitions);
    await reconciler.idle();

    calls.length = 0;
    await put('acme');
    // Only some records of the spread namespace are in the lost partition.
    await Promise.any([...'abcdef'].map((name) => put('wide', name)));
    await eventually('the others are polled', () => calls.length > 20);
    expect(new Set(calls.map((one) => one.split('/')[0]))).toEqual(new Set(['acme', 'wide']));

    memory.recoverPartitions();
    await probeUntil('lost0 is polled again', () => calls.includes('lost0/db'));
    expect([opened().length, errors.length]).toEqual([1, 1]);
  });
});

describe('a linearizable cache of all namespaces', () => {
  it('is not ready while partitions are lost, and names them', async () => {
    await put('lost0');
    for (const namespace of ['acme', 'lost0']) memory.losePartitionOf(namespace);
    const cache = fleet.in('_all').cache('database', { consistency: 'linearizable' });
    await eventually(
      'the cache names the partitions',
      () => cache.standing().unavailablePartitions,
    );
    expect(cache.standing()).toMatchObject({ ready: false, unavailablePartitions: [2, 3] });
    memory.recoverPartitions();
    await cache.ready();
    expect(cache.size).toBe(1);
    expect(cache.standing()).not.toHaveProperty('unavailablePartitions');
  });
});
