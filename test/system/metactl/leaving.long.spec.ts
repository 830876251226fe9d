import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { generateFieldKey, keyFileOf, writeKeys } from '../../fixtures/cluster/field-keys.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

// A customer leaves. The namespaces `gathered…` and `large` are gathered, and all others are spread.

const KINDS = `kind: plan
about: A plan
key: [plan]
fields: {}
---
kind: project
about: A project
key: [project]
cascade: true
fields:
  slots: { type: integer }
  free: { type: integer, remainderOf: slots }
---
kind: disk
about: A disk
key: [project, disk]
parent: { kind: project, by: [project], required: true }
references: [{ kind: plan, by: [plan] }]
consumes: free
owner: true
fields:
  plan: { type: id }
---
kind: slice
about: A part of a disk
key: [project, disk, slice]
parent: { kind: disk, by: [project, disk], required: true }
fields: {}
---
kind: server
about: A server
key: [server]
reconciled: true
finalizers: [stop]
references: [{ kind: plan, by: [plan] }]
fields:
  plan: { type: id }
---
kind: login
about: A login that expires
key: [project, login]
parent: { kind: project, by: [project] }
references: [{ kind: project, by: [project] }]
ttl: required
history: false
fields:
  password: { type: text, secret: true }
---
kind: seat
about: A seat, whose parent's key is not the start of its own
key: [seat, project]
parent: { kind: project, by: [project] }
fields:
  holder: { type: id, commandsOnly: true }
commands:
  GiveSeat: { input: { to: { type: id } }, set: { holder: input.to }, event: SeatGiven }
`;

let cluster: TestCluster;
const metactl = (line: string, env = {}) => cluster.metactl(line.split(' '), env);
const send = (namespace: string, command: string, data: object) =>
  cluster.client.in(namespace).command(command, data);

async function json(line: string, code = 0) {
  const run = await metactl(`${line} -o json`);
  expect(run).toMatchObject({ code });
  return JSON.parse(run.out);
}

async function addProject(namespace: string, project: string) {
  await send(namespace, 'PutPlan', { plan: 'gold' });
  await send(namespace, 'PutProject', { project, slots: 1 });
  await send(namespace, 'PutDisk', { project, disk: 'd', plan: 'gold' });
  await send(namespace, 'PutSlice', { project, disk: 'd', slice: 's' });
}

async function addServer(namespace: string) {
  await send(namespace, 'PutPlan', { plan: 'gold' });
  await send(namespace, 'PutServer', { server: 'web', plan: 'gold' });
}

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: 1, partitions: 4, database: true });
  writeKeys(cluster, [generateFieldKey()]);
  const env = {
    METAD_GATHERED_NAMESPACES: 'gathered,gathered-family,large',
    METAD_FIELD_KEYS_FILE: keyFileOf(cluster, 'n1'),
  };
  await cluster.launch('n1', { env }).ready();
  const file = join(cluster.folder, 'kinds.yaml');
  writeFileSync(file, KINDS);
  expect(await metactl(`apply -f ${file}`)).toMatchObject({ code: 0 });
  await addProject('neighbour', 'p');
});
afterAll(() => cluster.close());

describe('metactl delete --all', () => {
  it.each([
    ['delete --all --yes', /--all needs -n/],
    ['delete --all --yes -n _all', /cannot be _all/],
    ['delete --all --yes -n neighbour plan', /takes no kind/],
    [
      'delete --all -n neighbour',
      /plan +1 .*Delete 4 records of namespace neighbour\? Pass --yes/s,
    ],
  ])('refuses %s', async (line, message) => {
    const run = await metactl(line, { METAD_NAMESPACE: 'neighbour' });
    expect(run).toMatchObject({ code: 1, out: '', err: expect.stringMatching(message) });
  });

  it.each(['gathered', 'spread'])('empties a %s namespace for its erasure', async (name) => {
    await addProject(name, 'p');
    const commands = {
      ClaimDisk: { project: 'p', disk: 'd', owner: 'worker' },
      PutLogin: { project: 'p', login: 'l', password: 'hunter2', ttlMs: 600_000 },
      PutSeat: { seat: 'one', project: 'p', holder: 'ann' },
      GiveSeat: { seat: 'one', project: 'p', to: 'bob' },
      PlaceTenant: { tenantId: 't', cell: 'c' },
      AssignResource: { tenantId: 't', resourceId: 'r', node: 'n' },
      RegisterInstance: { service: 's', instanceId: 'i', address: 'a', port: 1, ttlMs: 600_000 },
      CreateShardMap: {
        map: 'm',
        keyspace: 'range',
        shards: [{ shardId: 'a', start: '', end: '', node: 'n' }],
      },
      PutRoute: {
        table: 't',
        routeId: 'r',
        match: { host: 'a' },
        targets: [{ backend: 's', weight: 1 }],
      },
      _AcquireLock: { group: 'g', name: 'l', owner: 'worker', ttlMs: 600_000 },
    };
    for (const [command, data] of Object.entries(commands)) await send(name, command, data);
    expect((await metactl(`erase -n ${name} --yes`)).err).toContain(`delete --all -n ${name}`);
    const { kinds } = await json(`delete --all -n ${name} --dry-run`);
    expect(kinds).toHaveLength(12);
    expect(kinds).toContainEqual({ kind: 'disk', records: 1, owned: 1, deleting: 0 });

    const since = new Date().toISOString();
    const empty = { outcome: 'empty', remaining: [], appeared: [] };
    expect(await json(`delete --all -n ${name} --yes`)).toMatchObject({ ...empty, deleted: 12 });
    expect(await json(`delete --all -n ${name}`)).toMatchObject({ ...empty, deleted: 0 });
    const undone = await json(`undo -n ${name} --since ${since} --apply --yes`);
    expect(undone).toMatchObject({ count: 10, conflicts: 0 });
    const again = await metactl(`delete --all -n ${name} --yes`, { METAD_BROKER_ROLE: 'service' });
    expect(again.out).toContain(`Deleted 10 records. Namespace ${name} is empty.`);
    expect(await json(`erase -n ${name} --yes`)).toMatchObject({ found: true });
    expect((await json('delete --all -n neighbour --dry-run')).kinds).toHaveLength(4);
  });

  it('names the cleanups that it waits for, and continues when it is repeated', async () => {
    await addServer('slow');
    expect(await metactl('delete --all -n slow --yes --timeout 2s')).toMatchObject({
      code: 7,
      err: expect.stringMatching(
        /timed out.*\n {2}server web waits for the cleanup stop\n {2}plan gold stays until the cleanups have finished\n/,
      ),
    });
    expect(await json('delete --all -n slow --yes --no-wait')).toMatchObject({
      outcome: 'deleting',
      kinds: [{ kind: 'plan' }, { kind: 'server', deleting: 1 }],
    });
    expect(await json('delete --all -n slow --yes --force')).toMatchObject({ outcome: 'empty' });
  });

  it.each(['all', 'file'])('keeps the records that a cleanup may read: %s', async (form) => {
    const name = `reading-${form}`;
    await addServer(name);
    await send(name, 'PutProject', { project: 'account', slots: 1 });
    const file = join(cluster.folder, `${name}.yaml`);
    writeFileSync(
      file,
      '[{ kind: server, id: web, data: {} }, { kind: project, id: account, data: {} }]',
    );
    const line = `delete -n ${name} ${form === 'all' ? '--all --yes' : `-f ${file}`}`;
    const account = () => cluster.client.in(name).find('GetProject', { project: 'account' });
    expect((await metactl(`${line} --timeout 1s`)).err).toContain('the cleanup stop');
    expect(await account()).not.toBeNull();
    await send(name, 'FinalizeServer', { server: 'web', finalizer: 'stop' });
    expect(await metactl(`${line} --ignore-not-found`)).toMatchObject({ code: 0 });
    expect(await account()).toBeNull();
  });

  it('makes apply, diff and import fail for a record that is being deleted', async () => {
    await addServer('going');
    await send('going', 'DeleteServer', { server: 'web' });
    const file = join(cluster.folder, 'going.json');
    writeFileSync(file, JSON.stringify({ kind: 'server', data: { server: 'web', plan: 'gold' } }));
    for (const words of ['apply -f', 'diff -f', 'import']) {
      expect(await metactl(`${words} ${file} -n going`)).toMatchObject({
        code: 4,
        err: expect.stringMatching(/is being deleted.* again when it is gone/),
      });
    }
  });

  it('waits for a cleanup, and names a record that has appeared meanwhile', async () => {
    await addServer('busy');
    const running = json('delete --all -n busy --yes', 7);
    await eventually('the deletion has begun', async () => {
      const { item } = await cluster.client.in('busy').query('GetServer', { server: 'web' });
      return item.data.deletingAt !== undefined;
    });
    await send('busy', 'PutPlan', { plan: 'late' });
    await send('busy', 'FinalizeServer', { server: 'web', finalizer: 'stop' });
    expect(await running).toMatchObject({
      outcome: 'appeared',
      deleted: 2,
      appeared: [{ kind: 'plan', id: 'late' }],
    });
  });

  it('meets no cycle of references, because kinds cannot form one', async () => {
    const file = join(cluster.folder, 'cycle.yaml');
    const fields =
      'references: [{ kind: server, by: [server] }]\nfields: { server: { type: id, optional: true } }';
    writeFileSync(file, `kind: plan\nabout: A plan\nkey: [plan]\n${fields}\n`);
    const run = await metactl(`kind apply -f ${file}`);
    expect(run.code).not.toBe(0);
    expect(run.err).toMatch(/cycle/);
  });

  it('deletes more records than a page holds', async () => {
    await send('large', 'PutPlan', { plan: 'gold' });
    await send('large', 'PutProject', { project: 'p', slots: 2_000 });
    for (let start = 0; start < 2_000; start += 50) {
      const commands = Array.from({ length: 50 }, (_, at) => ({
        command: 'PutDisk',
        data: { project: 'p', disk: `d${start + at}`, plan: 'gold' },
      }));
      await send('large', 'Batch', { commands });
    }
    const result = await json('delete --all -n large --yes');
    expect(result).toMatchObject({ outcome: 'empty', deleted: 2_002 });
  });
});

describe('metactl erase', () => {
  it.each(['gathered-family', 'spread-family'])(
    'erases the descendants of a record in the namespace %s',
    async (name) => {
      await addProject(name, 'p');
      await addProject(name, 'pp');
      await send(name, 'PutSeat', { seat: 'one', project: 'p', holder: 'ann' });
      await send(name, 'PutSeat', { seat: 'p', project: 'pp', holder: 'ann' });
      const login = { project: 'p', login: 'l' };
      await send(name, 'PutLogin', { ...login, password: 'x', ttlMs: 600_000 });
      await send(name, 'DeleteLogin', login);
      await json(`delete slice p/d/s -n ${name}`);
      await json(`delete project p -n ${name}`);
      const { code, out } = await metactl(`erase project p -n ${name} --yes --wait`);
      expect(code).toBe(0);
      for (const record of ['disk p/d', 'slice p/d/s', 'seat one/p', 'login p/l'])
        expect(out).toContain(`\n  ${record}\n`);
      expect(out).toContain(`Erased project ${name}/p and 4 deleted descendants`);
      const sql = `SELECT DISTINCT record_id FROM change WHERE namespace = '${name}'`;
      const ids = (await cluster.rows('n1', sql)).map((row) => row['record_id']);
      expect(ids.sort()).toEqual(['gold', 'p/pp', 'pp', 'pp/d', 'pp/d/s']);
      expect(await json(`erase project p -n ${name} --dry-run`)).not.toHaveProperty('descendants');
    },
  );

  it.each([true, false])(
    'names the descendants of a removed kind with history: %s',
    async (history) => {
      const [name, kind] = history ? ['removed', 'note'] : ['removed-brief', 'memo'];
      const parent = { kind: 'project', by: ['project'] };
      const file = join(cluster.folder, `${kind}.json`);
      writeFileSync(
        file,
        JSON.stringify({
          kind,
          about: 'A text',
          key: ['name', 'project'],
          parent,
          history,
          fields: {},
        }),
      );
      expect(await metactl(`kind apply -f ${file}`)).toMatchObject({ code: 0 });
      for (const project of ['p', 'pp']) {
        await send(name, 'PutProject', { project, slots: 1 });
        await send(name, history ? 'PutNote' : 'PutMemo', { project, name: 'n' });
        await send(name, history ? 'DeleteNote' : 'DeleteMemo', { project, name: 'n' });
      }
      expect(await metactl(`kind remove ${kind} --yes`)).toMatchObject({ code: 0 });
      await json(`delete project p -n ${name}`);
      const { children } = await json(`erase project p -n ${name} --yes --wait`, 7);
      expect(children).toEqual({
        items: [{ kind, id: 'n/p' }],
        hasMore: false,
        unsearchedKinds: [],
      });
      await json(`erase ${kind} n/p -n ${name} --yes --wait`);
      expect(await json(`erase project p -n ${name} --dry-run`)).not.toHaveProperty('children');
    },
  );

  it('erases thousands of descendants, and names 100', async () => {
    const { descendants } = await json('erase project p -n large --yes --wait');
    expect([descendants.count, descendants.items.length]).toEqual([2_000, 100]);
    const sql = `SELECT DISTINCT kind FROM change WHERE namespace = 'large'`;
    expect(await cluster.rows('n1', sql)).toEqual([{ kind: 'plan' }]);
  });
});

describe('metactl quota list', () => {
  it('shows the namespace that -n names, even if it has no records', async () => {
    expect(await json('quota list -n neighbour')).toMatchObject([
      { namespace: 'neighbour', records: 4 },
    ]);
    expect(await json('quota list -n nobody')).toMatchObject([{ namespace: 'nobody', records: 0 }]);
    expect(await json('quota list -n *')).toMatchObject([{ namespace: '*' }]);
    expect((await metactl('quota list -n a.b')).err).toContain('INVALID_ARGUMENT');
  });

  it('lists more namespaces than a reply holds, and ignores METAD_NAMESPACE', async () => {
    const names = Array.from({ length: 2_050 }, (_, at) => `customer-${at}`);
    for (let at = 0; at < names.length; at += 50)
      await Promise.all(
        names.slice(at, at + 50).map((name) => send(name, 'PutPlan', { plan: 'p' })),
      );
    const run = await metactl('quota list -o json', { METAD_NAMESPACE: 'neighbour' });
    const [defaults, ...rows] = JSON.parse(run.out);
    expect(defaults.namespace).toBe('*');
    const listed = rows.map(({ namespace }) => namespace).filter((name) => /^customer/.test(name));
    expect(listed.sort()).toEqual(names.sort());
    const sizes = rows.map(({ bytes }) => bytes);
    expect(sizes).toEqual(sizes.toSorted((a, b) => b - a));
    expect(run.err).not.toContain('not shown');
    const reply = await cluster.admin('_any', 'quota.list');
    expect(reply).toMatchObject({ left: rows.length + 1 - 2_000 });
  });
});
