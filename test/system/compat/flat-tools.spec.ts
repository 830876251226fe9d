import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { DataSource } from 'typeorm';
import { builtInViewEntitiesForSchema } from '@metad/client/typeorm';
import { resourceKindDeclaration } from '@metad/kinds';
import { EventSubscription } from '../../../libs/client/src/cqrs/event-subscription.js';
import type { KeyMap } from '@metad/metactl/mirror/key-mapping.js';
import type { RecordMapper } from '@metad/metactl/mirror/record-mapper.js';
import { RecordStore } from '@metad/metactl/mirror/record-store.js';
import { startMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith } from '../../fixtures/needs.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { missingChromium, WatchedPage } from '../dashboard/browser.js';

// Today's client, metactl and dashboard against a cluster with METAD_FORM=flat.

let cluster: TestCluster;
const acme = { tenantId: 'acme', resourceId: 'db-1' };
const globex = { tenantId: 'globex', resourceId: 'db-1' };

const metactl = (line: string, env = {}) => cluster.metactl(line.split(' '), env);

async function output(line: string, env = {}): Promise<string> {
  const run = await metactl(line, env);
  expect(run).toMatchObject({ code: 0 });
  return run.out;
}

function saved(name: string, text: string): string {
  const file = join(cluster.folder, name);
  writeFileSync(file, text);
  return file;
}

async function resourcesOf(namespace: string) {
  const records = JSON.parse(await output(`list resources -n ${namespace} -o json`));
  return records.map(({ data, owner }) => ({ data, owner }));
}

beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 3,
    partitions: 4,
    database: true,
    env: { ...FREQUENT_SNAPSHOTS, METAD_FORM: 'flat', METAD_TABLES: 'own' },
  });
  const { client } = cluster;
  await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu' });
  // The type of the first resource is the name of another kind, which a flat record has in `kind`.
  await client.command('AssignResource', { ...acme, node: 'a', kind: 'tenant' });
  await client.command('AssignResource', { ...globex, node: 'b', labels: { a: '1', b: '2' } });
  await client.command('ClaimOwnership', { ...globex, owner: 'ann', ttlMs: 3_600_000 });
  const instance = { service: 'web', instanceId: 'i1', address: 'host', port: 80 };
  await client.command('RegisterInstance', { ...instance, tags: ['x', 'y'], ttlMs: 3_600_000 });
  const shards = [{ shardId: 's1', start: 0, end: 2 ** 32, node: 'a' }];
  await client.command('CreateShardMap', { map: 'users', keyspace: 'hash', shards });
  const route = { match: { host: 'example.org' }, targets: [{ backend: 'web', weight: 1 }] };
  await client.command('PutRoute', { table: 'edge', routeId: 'r1', ...route });
});
afterAll(() => cluster.close());

describe('the client', () => {
  it('caches resources by their full id and follows their changes', async () => {
    const client = cluster.client.in('cached');
    await client.command('AssignResource', { ...acme, node: 'a', type: 'db' });
    const cache = client.cache('resource');
    await cache.ready();
    await client.command('AssignResource', { ...globex, node: 'b', type: 'db' });
    await eventually('both resources are cached', () => cache.size === 2);
    expect(cache.get('acme/db-1')).toMatchObject({ id: 'db-1', kind: 'db', node: 'a' });
    await client.command('ReleaseResource', acme);
    await eventually('the released resource is removed', () => cache.size === 1);
    expect(cache.get('globex/db-1').data.node).toBe('b');
    await cache.close();
  });

  it('reads its own writes to several partitions', async () => {
    const client = cluster.client.in('session').newSession();
    for (const tenantId of 'abcdefgh') await client.command('PlaceTenant', { tenantId, cell: 'c' });
    const { position } = await client.query('ListTenants', {}, { consistency: 'session' });
    const other = client.newSession();
    other.continueFrom(position);
    const { items } = await other.query('ListTenants', {}, { consistency: 'session' });
    expect(items).toHaveLength(8);
  });
});

describe("the client's other entry points", () => {
  it('deliver events and save a position that can be resumed', async () => {
    const client = cluster.client.in('events');
    let saved: string | null = null;
    const checkpoints = {
      load: async () => saved,
      save: async (_name, position) => (saved = position) !== null,
    };
    const seen = [];
    const take = async ({ data }) => void seen.push([data.tenantId, data.type]);
    const ports = {
      watch: (from, signal) => client.watch({}, { from, signal, progress: true }),
      listeners: new Map([['ResourceAssigned', [{ take }]]]),
      logger: console,
    };
    const first = new EventSubscription(ports, { name: 'app', checkpoints });
    first.start();
    await eventually('a position is saved', () => saved !== null);
    await first.stop();
    await client.command('AssignResource', { ...acme, node: 'a', type: 'db' });
    const second = new EventSubscription(ports, { name: 'app', checkpoints });
    second.start();
    await eventually('the event is delivered', () => seen.length > 0);
    await second.stop();
    expect(seen).toEqual([['acme', 'db']]);
  });

  it('read every view through TypeORM', async () => {
    await cluster.settled();
    const [{ schema }] = await cluster.rows('n1', 'SELECT current_schema() AS schema');
    const views = builtInViewEntitiesForSchema(String(schema));
    const entities = Object.values(views);
    const source = new DataSource({ type: 'postgres', url: cluster.database.url, entities });
    await source.initialize();
    try {
      const rowsOf = (view) => source.getRepository(view).findBy({ namespace: 'prod' });
      for (const view of entities) expect(await rowsOf(view)).not.toEqual([]);
      expect(await rowsOf(views.ResourceView)).toContainEqual(
        expect.objectContaining({ ...acme, type: 'tenant' }),
      );
    } finally {
      await source.destroy();
    }
  });
});

describe('a mirror', () => {
  it('lists and compares resources by the key in their data', async () => {
    const [put, remove] = ['AssignResource', 'ReleaseResource'];
    const keyMap = { rules: [{ put, remove }] } as unknown as KeyMap;
    const kinds = new Map([[put, resourceKindDeclaration]]);
    const store = new RecordStore(
      cluster.client,
      { keyMap, kinds } as unknown as RecordMapper,
      'test',
    );
    const keys = [];
    for await (const { key } of store.list()) keys.push(key);
    expect(keys).toEqual([acme, globex]);
    const compare = (type) =>
      store.compare({
        put,
        data: { ...acme, node: 'a', type },
        fields: ['node', 'type'],
        address: { remove, key: acme },
      });
    expect(await compare('tenant')).toBeNull();
    expect(await compare('db')).toMatchObject({ type: 'different' });
  });
});

describe('metactl', () => {
  it('prints the verification jobs of all nodes as one list', async () => {
    const jobs = JSON.parse(await output('projection verify service_instance --detach -o json'));
    expect(jobs).toMatchObject(cluster.nodes.map((node) => ({ node, jobId: expect.any(String) })));
  });

  it('shows full ids in tables, and flat records in JSON', async () => {
    expect(await output('list resources -n prod')).toMatch(/acme\/db-1 +a +tenant[^]*globex\/db-1/);
    expect(await output('get resource acme/db-1 -n prod')).toMatch(
      /^kind +resource\n.*\nid +acme\/db-1$/m,
    );
    const { item } = JSON.parse(await output('get resource acme/db-1 -n prod -o json'));
    expect(item).toMatchObject({ id: 'db-1', kind: 'tenant', node: 'a' });
    const set = '--set tenantId=acme resourceId=db-1 node=a kind=db';
    expect(await output(`cmd AssignResource -n sent ${set}`)).toContain('acme/db-1');
    expect(await output('history resource db-1 -n sent')).toContain('ResourceAssigned');
  });

  it('names a deleted resource by its full id in a watch', async () => {
    const client = cluster.client.in('watched');
    await client.command('AssignResource', { ...acme, node: 'a', type: 'db' });
    const args = 'watch -n watched --kind resource --id db-1 --from snapshot'.split(' ');
    const watch = startMetactl(cluster.broker.url, args, {
      METAD_SUBJECT_PREFIX: cluster.broker.prefix,
    });
    await eventually('the snapshot', () => watch.text.out.includes('resource watched/acme/db-1'));
    await client.command('ReleaseResource', acme);
    await eventually('the deletion', () => watch.text.out.includes('resource acme/db-1 is gone'));
    watch.signal('SIGINT');
    await watch.ended;
  });

  it("prints release 0.1's fields of nodes and partitions", async () => {
    const { nodes, partitions } = JSON.parse((await metactl('cluster status -o json')).out);
    const [count, text] = [expect.any(Number), expect.any(String)];
    const node = { lagEntries: count, startedAt: text, pid: count, cluster: text, away: false };
    const partition = { commitIndex: count, lagEntries: count, commit: count, lag: count };
    expect(nodes[0]).toMatchObject({ ...node, lag: count, started: text, state: 'up' });
    expect(partitions[0]).toMatchObject(partition);
    expect(JSON.parse(await output('node list -o json'))[0]).toMatchObject(node);
    expect(JSON.parse(await output('partition list -o json'))[0]).toMatchObject(partition);
  });

  it.each([
    ['tenants', /^namespace,tenant,cell,node,tier,version,labels\nprod,acme,eu,,,\d+,-\n$/],
    [
      'resources',
      /^namespace,tenant,resource,node,kind,owner,version,labels\nprod,acme,db-1,a,tenant,,\d+,-\nprod,globex,db-1,b,resource,ann,\d+,"a=1,b=2"\n$/,
    ],
    ['instances', /^service,instance,address,port,zone,tags,version\nweb,i1,host,80,,"x,y",\d+\n$/],
    ['services', /^namespace,service,instances\nprod,web,1\n$/],
    [
      'instances services',
      /^service,instance,.*\nweb,i1,.*\nnamespace,service,instances\nprod,web,1\n$/,
    ],
    ['shards', /^map,shard,start,end,node\nusers,s1,0,4294967296,a\n$/],
    ['routes', /^table,route,match,targets,priority\nedge,r1,host=example.org,"\[.*\]",0\n$/],
  ])('exports %s with the CSV columns of release 0.1', async (word, expected) => {
    expect(await output(`export ${word} -n prod --as csv`)).toMatch(expected);
  });

  it('writes the CSV header of release 0.1 for an empty list', async () => {
    expect(await output('export tenants -n empty --as csv')).toMatch(/^namespace,tenant,cell/);
  });

  it.each([
    ['records.ndjson', '--as records', '', {}],
    ['commands.ndjson', '--as commands', '', {}],
    ['flat.csv', 'resources --as csv', ' --command AssignResource', {}],
    ['nested.csv', 'resources --as csv', ' --command AssignResource', { METAD_FORM: 'nested' }],
  ])('imports its export %s', async (name, exportFlags, importFlags, env) => {
    const file = saved(name, await output(`export ${exportFlags} -n prod`, env));
    const [namespace] = name.split('.');
    await output(`import ${file} --into ${namespace} --label ${namespace}${importFlags}`);
    expect(await resourcesOf(namespace)).toEqual(await resourcesOf('prod'));
  });

  it('rejects an exported record of which only one copy of a field was edited', async () => {
    const exported = await output('export resources -n prod --where tenantId=acme');
    const edited = JSON.stringify({ ...JSON.parse(exported), node: 'z' });
    const run = await metactl(`import ${saved('edited.ndjson', edited)} --into edited`);
    expect(run).toMatchObject({
      code: 4,
      err: expect.stringContaining('differs from "data.node"'),
    });
  });

  it('undoes a change of one of two resources with the same id', async () => {
    const client = cluster.client.in('undone');
    for (const key of [acme, globex])
      await client.command('AssignResource', { ...key, node: 'a', type: 'db' });
    const before = await resourcesOf('undone');
    await client.command('AssignResource', { ...acme, node: 'b' }, { meta: { actor: 'bob' } });
    await output('undo -n undone --since 1h --actor bob --apply --yes');
    expect(await resourcesOf('undone')).toEqual(before);
  });
});

describeWith(missingChromium(), 'the dashboard', () => {
  it('opens a resource from the list and shows each of its fields once', async () => {
    await cluster.settled();
    const desk = await WatchedPage.open(cluster.httpOf('n1'), { token: '' });
    try {
      const page = await desk.show('records/resource/prod');
      await page.getByRole('link', { name: 'globex/db-1' }).click();
      await page.locator('.record-name h2', { hasText: 'globex/db-1' }).waitFor();
      const fields = await page.locator('.panel.facts dt').allTextContents();
      expect(
        fields.filter((name) => ['node', 'ownedUntil', 'expiresAt'].includes(name)).sort(),
      ).toEqual(['node', 'ownedUntil']);
      expect(await page.locator('.moment h3').allTextContents()).toEqual([
        'OwnershipClaimed',
        'ResourceAssigned',
      ]);
      expect(desk.faults).toEqual([]);
    } finally {
      await desk.close();
    }
  });
});
