import { randomUUID } from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { stringify } from 'yaml';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

// Kinds with records gain managed fields, are rebuilt and restored, and lose the fields again. A kind
// with unique values then follows. Each test builds on the tests before it. The restores need a
// cluster of their own.

const main = fileURLToPath(new URL('../../../dist/src/main.js', import.meta.url));

const cpu = { type: 'integer', min: 0 };
const plainMachine = { kind: 'machine', about: 'Machines', key: ['machine'], fields: { cpu } };
const machine = {
  ...plainMachine,
  fields: { cpu, freeCpu: { type: 'integer', remainderOf: 'cpu' } },
  indexes: ['freeCpu'],
};
const plainJob = {
  kind: 'job',
  about: 'Jobs',
  key: ['machine', 'name'],
  parent: { kind: 'machine', by: ['machine'], required: true },
  fields: { cpu },
};
const job = {
  ...plainJob,
  fields: { cpu: { ...cpu, consumes: 'freeCpu' } },
  reconciled: true,
  finalizers: ['cloud'],
  indexes: ['deletingAt', 'finalizers'],
};

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, database: true, env: SPREAD });
});
afterAll(() => cluster.close());

const run = (...args: string[]) => cluster.metactl(args, { METAD_NAMESPACE: 'prod' });

async function metactl(...args: string[]): Promise<any> {
  const { code, out, err } = await run(...args, '-o', 'json');
  if (code !== 0) throw new Error(`metactl ${args.join(' ')} exited with ${code}: ${out}${err}`);
  return JSON.parse(out);
}

function apply(...kinds: object[]) {
  const file = join(cluster.folder, 'kinds.yaml');
  writeFileSync(file, kinds.map((kind) => stringify(kind)).join('---\n'));
  return run('kind', 'apply', '-f', file);
}

const send = (name: string, data: object) =>
  cluster.request(`cmd.prod.${name}`, { commandId: randomUUID(), data });
const command = async (name: string, data: object) =>
  expect((await send(name, data)).error).toBeUndefined();
const get = async (kind: string, id: string) => (await metactl('get', kind, id)).item;

const expectEventually = (read: () => Promise<unknown>, expected: Record<string, unknown>[]) =>
  eventually('the projections have caught up', async () => {
    expect(await read()).toMatchObject(expected);
    return true;
  });
const expectRows = (sql: string, rows: Record<string, unknown>[]) =>
  expectEventually(() => cluster.rows('n1', sql), rows);

async function backUpAndRestore(name: string): Promise<void> {
  const backup = join(cluster.folder, name);
  await metactl('backup', 'create', backup);
  await cluster.stop('n1');
  renameSync(cluster.disk('n1'), cluster.disk(`before-${name}`));
  const restoring = new ProcessUnderTest(main, ['restore', backup], {
    METAD_NODE: 'n1',
    METAD_CLUSTER: cluster.broker.cluster,
    METAD_DATA_DIR: cluster.disk('n1'),
  });
  expect([await restoring.exited(), restoring.text]).toEqual([0, expect.any(String)]);
  await cluster.start('n1');
  await cluster.settled();
}

async function expectReadModel(): Promise<void> {
  for (const suffix of ['', "_as_of('2999-01-01Z')"]) {
    await expectRows(`SELECT free_cpu::int FROM machine${suffix} ORDER BY machine`, [
      { free_cpu: 3 },
      { free_cpu: 0 },
    ]);
    await expectRows(
      `SELECT name, finalizers, deleting_at IS NOT NULL AS deleting, generation = observed_generation AS done
        FROM job${suffix} ORDER BY name`,
      [
        { name: 'x', finalizers: null, deleting: false, done: true },
        { name: 'y', finalizers: ['cloud'], deleting: true, done: null },
        { name: 'z', finalizers: null, deleting: false, done: null },
      ],
    );
  }
  await expectRows(
    `SELECT (record ->> 'freeCpu')::int AS free FROM change WHERE kind = 'machine' AND record ->> 'machine' = 'a' ORDER BY version`,
    [null, 8, 5, 3].map((free) => ({ free })),
  );
  await expectEventually(
    () => metactl('list', 'machines', '--where', 'freeCpu>=1'),
    [await get('machine', 'a')],
  );
  await expectEventually(
    () => metactl('list', 'jobs', '--where', 'finalizer=cloud'),
    [await get('job', 'b/y')],
  );
}

describe('kinds that have records', () => {
  it('reject an invalid option with its line', async () => {
    expect(await apply(plainMachine, plainJob)).toMatchObject({ code: 0 });
    for (const name of ['a', 'b']) await command('PutMachine', { machine: name, cpu: 8 });
    await command('PutJob', { machine: 'a', name: 'x', cpu: 3 });
    await command('PutJob', { machine: 'b', name: 'y', cpu: 9 });
    expect((await apply(job)).err).toMatch(/kinds.yaml:15:\d+ +fields.cpu.consumes +must name/);
  });

  it('do not begin to consume while a parent would be overcommitted', async () => {
    const refused = { code: 4, err: expect.stringContaining('machine b would have freeCpu -1') };
    expect(await apply(machine, job)).toMatchObject(refused);
    expect((await get('machine', 'b')).data.freeCpu).toBeUndefined();
    const file = join(cluster.folder, 'kinds.yaml');
    expect(await run('kind', 'apply', '-f', file, '--no-record-check')).toMatchObject(refused);
    expect((await get('machine', 'b')).data.freeCpu).toBe(8);
    expect((await metactl('kind', 'show', 'job')).refused.records).toMatchObject([{ id: 'b' }]);
  });

  it('are rewritten before kind apply returns', async () => {
    await command('PatchMachine', { machine: 'b', cpu: 9 });
    expect(await apply(machine, job)).toMatchObject({ code: 0 });
    expect((await get('machine', 'a')).data.freeCpu).toBe(5);
    const { version, data } = await get('job', 'a/x');
    expect(data.generation).toBe(version);
    await command('PatchJob', { machine: 'a', name: 'x', observedGeneration: version });
  });

  it("show a child's command to the watchers of its parent", async () => {
    const { client } = cluster;
    const caches = [client.cache('machine'), client.cache('job')];
    for (const cache of caches) await cache.ready();
    await command('PutJob', { machine: 'a', name: 'z', cpu: 2 });
    await expectEventually(
      async () => [caches[0]!.get('a'), caches[1]!.get('a/z')],
      [{ data: { freeCpu: 3 } }, { data: { cpu: 2 } }],
    );
    for (const cache of caches) await cache.close();
  });

  it('have managed fields in SQL, in history and in lists', async () => {
    await command('DeleteJob', { machine: 'b', name: 'y' });
    await expectReadModel();
  });

  it('have the same rows after a rebuild', async () => {
    for (const name of ['machine', 'job', 'history']) {
      await eventually(`${name} is rebuilt`, () =>
        metactl('projection', 'rebuild', name, '--source', 'log'),
      );
      await metactl('projection', 'verify', name);
    }
    await expectReadModel();
  });

  it('keep their remainders and owed finalizers in a restore', async () => {
    await backUpAndRestore('managed');
    await expectReadModel();
    expect((await send('PutJob', { machine: 'a', name: 'big', cpu: 4 })).error).toMatchObject({
      details: { rule: 'capacity', available: 3 },
    });
    expect((await apply(plainJob)).err).toMatch(/b\/y.*owes the finalizer cloud/);
  });

  it('lose the fields and their columns again', async () => {
    await command('FinalizeJob', { machine: 'b', name: 'y', finalizer: 'cloud' });
    expect(await apply(plainMachine, plainJob)).toMatchObject({ code: 0 });
    expect((await get('machine', 'a')).data).toEqual({ machine: 'a', cpu: 8 });
    expect((await get('job', 'a/x')).data).toEqual({ machine: 'a', name: 'x', cpu: 3 });
    await expectRows(
      `SELECT DISTINCT (to_jsonb(j) || to_jsonb(m)) ?| '{free_cpu,generation,finalizers}' AS managed FROM job j, machine m`,
      [{ managed: false }],
    );
  });
});

describe('the values of uniqueInNamespace', () => {
  const plainSite = {
    kind: 'site',
    about: 'Sites',
    key: ['name'],
    fields: { domain: { type: 'text' } },
  };
  const site = { ...plainSite, uniqueInNamespace: ['domain'] };
  const expectTaken = async (domain: string) =>
    expect((await send('PutSite', { name: 'other', domain })).error).toMatchObject({
      details: { rule: 'unique', fields: ['domain'] },
    });

  it('are enforced in an import', async () => {
    for (const kind of [plainSite, site]) expect(await apply(kind)).toMatchObject({ code: 0 });
    const file = join(cluster.folder, 'sites.csv');
    const rows = Array.from({ length: 12 }, (_, n) => `s${n},d${n % 6}\n`);
    writeFileSync(file, `name,domain\n${rows.join('')}`);
    const { out, err } = await run('import', file, '--command', 'PutSite');
    expect(out + err).toContain('another site in the namespace has the same domain');
    await expectRows('SELECT count(*)::int AS n, count(DISTINCT domain)::int AS d FROM site', [
      { n: 6, d: 6 },
    ]);
  });

  it('stop and start being unique while the kind has records', async () => {
    expect(await apply(plainSite)).toMatchObject({ code: 0 });
    await command('PutSite', { name: 'twin', domain: 'd1' });
    await cluster.request('admin.n1.kind.apply', { written: site });
    const records = [{ reason: 'another site in the namespace has the same domain' }];
    await expectEventually(
      async () => [await cluster.request('admin.n1.kind.show', { kind: 'site' })],
      [{ state: 'ready', refused: { count: 1, records } }],
    );
    await command('DeleteSite', { name: 'twin' });
    expect(await apply(site)).toMatchObject({ code: 0 });
    await expectTaken('d1');
  });

  it('are enforced in an undo', async () => {
    for (const name of ['a', 'b']) {
      await command('PutSite', { name, domain: name });
      const request = { commandId: randomUUID(), data: { name }, meta: { actor: 'ann' } };
      await cluster.request('cmd.prod.DeleteSite', request);
    }
    await command('PutSite', { name: 'c', domain: 'a' });
    await cluster.settled();
    await run('undo', '--since', '1h', '--actor', 'ann', '--apply', '--yes');
    await expectRows('SELECT name FROM site WHERE length(name) = 1 ORDER BY name', [
      { name: 'b' },
      { name: 'c' },
    ]);
    await expectTaken('b');
  });

  it('outlast a trim and a restore, and leave no rows of their own', async () => {
    const expectNoClaims = () => expectRows(`SELECT kind FROM history WHERE kind = '_unique'`, []);
    await expectNoClaims();
    await cluster.request('admin.n1.retention.trim', { before: 'now' });
    await backUpAndRestore('unique');
    await expectTaken('d1');
    for (const name of ['site', 'history']) {
      await eventually(`${name} is rebuilt`, () =>
        metactl('projection', 'rebuild', name, '--source', 'log'),
      );
      await metactl('projection', 'verify', name);
    }
    await expectNoClaims();
  });

  it('are released when their kind is removed', async () => {
    await metactl('kind', 'remove', 'site', '--with-records', '--no-backup', '--yes');
    expect(await apply(site)).toMatchObject({ code: 0 });
    await command('PutSite', { name: 'new', domain: 'd1' });
    await expectTaken('d1');
  });
});

it('accepts a record after more declarations than one log entry holds', async () => {
  const field = { type: 'text', optional: true, about: 'x'.repeat(1_000) };
  const fields = Object.fromEntries(Array.from({ length: 200 }, (_, n) => [`f${n}`, field]));
  for (const name of 'abcdef') {
    const kind = { kind: `large-${name}`, about: 'Large', key: ['name'] };
    expect(await apply({ ...kind, fields: { spec: { type: 'object', fields } } })).toMatchObject({
      code: 0,
    });
  }
  await command('PutLargeF', { name: 'a', spec: {} });
});
