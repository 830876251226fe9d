import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { keyIdOfSealedText } from '@metad/kinds';
import { FieldKey } from '@metad/kinds/rules';
import { currentBuild } from '../../cluster/process/release-builds.js';
import { startMetactl } from '../../fixtures/cli/metactl.js';
import {
  generateFieldKey,
  keyFileOf,
  startClusterWithKeys,
  writeKeys,
} from '../../fixtures/cluster/field-keys.js';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs, pause } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

// An erasure by rotation, from the new key to a restore. The tests share one cluster, and run in order.

const CUSTOMER = {
  kind: 'customer',
  about: 'A customer.',
  key: ['name'],
  reconciled: true,
  finalizers: ['mailbox'],
  fields: { visits: { type: 'integer', default: 0 }, email: { type: 'text', secret: true } },
};
/** A quota on the last namespace keeps the rotation from ending until the test lifts it. */
const SIZES = { spread: 20, gathered: 20, throttled: 400 };
const total = 440;
const [older, newer, third] = [generateFieldKey(), generateFieldKey(), generateFieldKey()];

let cluster: TestCluster;
let backup: string;
let historyBefore;
/** The data of each record's last acknowledged write, by `<namespace>/<name>`. */
const acknowledged = new Map();

async function write(namespace, command, data) {
  await cluster.client.in(namespace).command(command, data);
  const address = `${namespace}/${data.name}`;
  acknowledged.set(address, { ...acknowledged.get(address), ...data });
}

async function json(...args) {
  const { code, out, err } = await cluster.metactl([...args, '-o', 'json']);
  return { code, err, ...(out === '' ? {} : JSON.parse(out)) };
}
const reveal = (name) => json('get', 'customer', name, '-n', 'spread', '--reveal');
const countsOf = ({ keys }) => Object.fromEntries(keys.map(({ key, values }) => [key, values]));
const setRate = async (commandsPerSecond) =>
  expect(
    await cluster.admin('_any', 'quota.set', {
      namespace: 'throttled',
      quota: { commandsPerSecond },
    }),
  ).not.toHaveProperty('error');

async function readHistory() {
  await cluster.settled();
  const columns = 'namespace, record_id, valid_from, actor, record';
  const order = 'namespace, record_id, valid_from_index, step';
  return cluster.rows(
    'n1',
    `SELECT ${columns} FROM history WHERE kind = 'customer' ORDER BY ${order}`,
  );
}

/** Returns the values in rows of the history that a key opens, whichever key their texts name. */
function openWith({ id, line }, rows) {
  const key = new FieldKey(Buffer.from(line, 'base64'));
  return rows.flatMap(({ namespace, record_id, record }) => {
    const location = { namespace, kind: 'customer', field: 'email', id: record_id };
    const text = record?.email.replace(keyIdOfSealedText(record.email), id);
    return (text && key.open(location, text)) ?? [];
  });
}

/** Starts `metactl secret rotate`, and returns when it has rotated a throttled record. */
async function startRotation() {
  const watch = cluster.client.in('throttled').watch({ kind: 'customer' }, { progress: true });
  let rotation;
  for await (const { event } of watch) {
    rotation ??= startMetactl(
      cluster.broker.url,
      ['secret', 'rotate', '--concurrency', '4', '--timeout', String(patienceMs)],
      {
        METAD_SUBJECT_PREFIX: cluster.broker.prefix,
      },
    );
    void rotation.ended.then(() => watch.close());
    if (event === 'change') return rotation;
  }
  throw new Error(`metactl has ended early: ${rotation.text.err}`);
}

beforeAll(async () => {
  const env = { METAD_GATHERED_NAMESPACES: 'gathered' };
  cluster = await startClusterWithKeys([older], { nodes: 3, database: true, env });
  backup = join(cluster.folder, 'backup');
  await cluster.admin('_any', 'kind.apply', { written: CUSTOMER });
  for (const [namespace, size] of Object.entries(SIZES)) {
    const names = Array.from({ length: size }, (_, at) => `c${at}`);
    await Promise.all(
      names.map((name) => write(namespace, 'PutCustomer', { name, email: `${name}@` })),
    );
  }
  for (const namespace of ['spread', 'gathered']) {
    const client = cluster.client.in(namespace);
    await client.command('PatchCustomer', { name: 'c9', email: 'erased: overwritten' });
    await write(namespace, 'PatchCustomer', { name: 'c9', email: 'current@' });
    await client.command('PutCustomer', { name: 'gone', email: 'erased: deleted' });
    for (const name of ['gone', 'c8']) await client.command('DeleteCustomer', { name });
    await client.command('FinalizeCustomer', { name: 'gone', finalizer: 'mailbox' });
  }
  expect(await cluster.metactl(['backup', 'create', backup])).toMatchObject({ code: 0 });
  historyBefore = await readHistory();
});

afterAll(() => cluster?.close());

describe('a rotation', () => {
  it('loses no write, although metactl and a node die', async () => {
    let isWriting = true;
    const writers = ['spread', 'gathered'].map(async (namespace) => {
      for (let visits = 1; isWriting; visits += 1) {
        const at = visits % 8;
        const change = at < 4 ? { visits } : { email: `${visits}@` };
        await write(namespace, 'PatchCustomer', { name: `c${at}`, ...change });
        await pause(25);
      }
    });
    try {
      await setRate(2);
      writeKeys(cluster, [older, newer]);
      const killed = await startRotation();
      killed.signal('SIGKILL');
      await killed.ended;
      const counts = countsOf(await json('secret', 'status'));
      expect(Math.min(counts[older.id], counts[newer.id])).toBeGreaterThan(0);
      expect(counts[older.id] + counts[newer.id]).toBe(total);

      const repeated = await startRotation();
      await eventually('the rotation has begun', () =>
        repeated.text.err.includes('already active'),
      );
      const node = await cluster.busiest();
      await cluster.kill(node);
      await setRate(1_000_000);
      expect(await repeated.ended).toMatchObject({
        code: 0,
        out: expect.stringContaining(`The key ${newer.id} now seals all current values.`),
      });
      expect(await json('secret', 'status')).toMatchObject({
        code: 7,
        faults: [`${node} does not answer`],
      });
      await cluster.start(node);
    } finally {
      isWriting = false;
      await Promise.all(writers);
    }

    writeKeys(cluster, [newer]);
    const status = await json('secret', 'status');
    expect([status.code, countsOf(status)]).toEqual([0, { [newer.id]: total }]);
    await Promise.all(
      [...acknowledged].map(async ([address, data]) => {
        const subject = `reveal.${address.split('/')[0]}.customer`;
        expect(await cluster.request(subject, { params: { name: data.name } })).toMatchObject({
          item: { data },
        });
      }),
    );
    expect((await reveal('c8')).item.data).toMatchObject({ email: 'c8@', finalizers: ['mailbox'] });
  });

  it('leaves no former value that the remaining key opens, and keeps all other history', async () => {
    const history = await readHistory();
    const isErased = (value) => value.startsWith('erased');
    expect(openWith(older, history).filter(isErased)).toHaveLength(6);
    expect(openWith(newer, historyBefore)).toEqual([]);
    expect(openWith(newer, history)).toContain('current@');
    expect(openWith(newer, history).filter(isErased)).toEqual([]);
    const rows = new Set(history.map((row) => JSON.stringify(row)));
    expect(historyBefore.filter((row) => !rows.has(JSON.stringify(row)))).toEqual([]);

    for (const projection of ['customer', 'history']) {
      const { code, out } = await cluster.metactl([
        'projection',
        'rebuild',
        projection,
        '--source',
        'log',
      ]);
      expect([code, out]).toEqual([0, expect.stringMatching(/version before +equal/)]);
    }
    expect(await readHistory()).toEqual(history);
  });
});

describe('a new member', () => {
  it('fails the health check until it has the active key', async () => {
    await cluster.admin('_any', 'member.add', { node: 'n4' });
    await cluster
      .launch('n4', { env: { METAD_FIELD_KEYS_FILE: keyFileOf(cluster, 'n4') } })
      .ready();
    const faults = [`n4 lacks the active field key ${newer.id}`];
    await eventually('only the key is missing', async () => {
      const warnings = expect.arrayContaining([expect.stringMatching(/^on n4, .*n4\.keys/)]);
      expect(await json('check', 'health')).toMatchObject({ code: 7, faults, warnings });
      return true;
    });
    expect(await json('secret', 'status')).toMatchObject({ code: 7, faults });
    writeKeys(cluster, [newer], ['n4']);
    await eventually('the check passes', async () => (await json('check', 'health')).code === 0);
  });

  it('lets nodes reveal records of which they have no replica', async () => {
    await eventually('each partition has three replicas', async () => {
      await cluster.admin('_any', 'cluster.replicas', { factor: 3 });
      const { factor, settled } = await cluster.admin('_any', 'cluster.replicas');
      return factor === 3 && settled;
    });
    const body = JSON.stringify({ params: { name: 'c9' } });
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
    for (const node of [...cluster.nodes, 'n4']) {
      const response = await fetch(
        `${cluster.httpOf(node)}/api/v1/reveal/gathered/customer`,
        request,
      );
      expect(await response.json()).toMatchObject({ item: { data: { email: 'current@' } } });
    }
  });
});

describe('a restore of the backup from before the rotation, without PostgreSQL', () => {
  const writeKeyFile = (keys) => writeKeys(cluster, keys, ['r1']);

  beforeAll(async () => {
    await cluster.kill(...cluster.nodes, 'n4');
    const restoring = new ProcessUnderTest(currentBuild.node, ['restore', backup], {
      METAD_NODE: 'r1',
      METAD_MEMBERS: 'r1',
      METAD_CLUSTER: cluster.broker.cluster,
      METAD_DATA_DIR: cluster.disk('r1'),
    });
    expect([await restoring.exited(), restoring.text]).toEqual([0, expect.stringContaining('r1')]);
    writeKeyFile([third]);
    const env = { METAD_FIELD_KEYS_FILE: keyFileOf(cluster, 'r1'), DATABASE_URL: '' };
    await cluster.launch('r1', { members: ['r1'], env }).ready();
    await cluster.settled();
  });

  it('has everything but the values without the keys of its time', async () => {
    const stored = await json('get', 'customer', 'c9', '-n', 'spread');
    expect(stored.item.data).toMatchObject({ visits: 0, email: expect.stringContaining(older.id) });
    expect(await reveal('c9')).toMatchObject({ code: 4, err: expect.stringContaining(older.id) });
    const put = () => write('spread', 'PutCustomer', { name: 'new', email: 'new@' });
    await expect(put()).rejects.toMatchObject({ details: { rule: 'secret-key-missing' } });

    const rotation = await json('secret', 'rotate');
    expect(rotation).toMatchObject({ code: 7, active: third.id, rotated: 0, remaining: total });
    expect(rotation.skipped).toHaveLength(total);
    await put();
    expect((await reveal('new')).item.data.email).toBe('new@');
  });

  it('has the values too with those keys', async () => {
    writeKeyFile([older, third]);
    expect(await json('secret', 'status')).toMatchObject({ code: 0 });
    expect((await reveal('c9')).item.data.email).toBe('current@');
    expect(await json('secret', 'rotate')).toMatchObject({ code: 0, rotated: total });
  });
});
