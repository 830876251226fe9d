/**
 * Runs the same commands on a node of the first release and on a current node. Both nodes use the
 * schema `metad_n1` of one database in turn.
 */
import { randomBytes, randomUUID } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith } from '../../fixtures/needs.js';
import { buildRelease, buildTimeoutMs, missingHistory, releases } from '../../fixtures/releases.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { execute, openTestDatabase } from '../../fixtures/test-database.js';

const FIRST_RELEASE = releases[0].commit;
const OLD = 'metad_n1_first_release';
const VIEWS = ['tenant', 'resource', 'instance', 'shard', 'route', 'history'];
const hour = 3_600_000;

/** Returns the commands of the test. `typeField` is the release's name for a resource's type. */
function commands(typeField: string): [string, object][] {
  const db = (tenantId: string, resourceId: string) => ({ tenantId, resourceId });
  const instance = { service: 'api', address: '10.0.0.1', port: 80, ttlMs: hour };
  const shards = [{ shardId: 's1', start: '', end: '', node: 'a' }];
  const route = { table: 'edge', match: { host: 'a' }, targets: [{ backend: 'b', weight: 1 }] };
  return [
    ['PlaceTenant', { tenantId: 'acme', cell: 'eu-1', labels: { plan: 'gold' } }],
    ['PlaceTenant', { tenantId: 'zeta', cell: 'eu-2', tier: 'free' }],
    ['AssignResource', { ...db('acme', 'db-1'), node: 'a', [typeField]: 'db' }],
    ['AssignResource', { ...db('zeta', 'db-1'), node: 'b', labels: { type: 'x' } }],
    ['AssignResource', { ...db('acme', 'db-2'), node: 'b' }],
    ['ClaimOwnership', { ...db('acme', 'db-1'), owner: 'w1', ttlMs: hour }],
    ['AssignResource', { ...db('acme', 'db-1'), node: 'c', [typeField]: 'db' }],
    ['TransferOwnership', { ...db('acme', 'db-1'), from: 'w1', to: 'w2', ttlMs: 2 * hour }],
    ['ClaimOwnership', { ...db('zeta', 'db-1'), owner: 'w3' }],
    ['ClaimOwnership', { ...db('acme', 'db-2'), owner: 'w4', ttlMs: hour }],
    ['ReleaseOwnership', { ...db('acme', 'db-2'), owner: 'w4' }],
    ['ReleaseResource', db('acme', 'db-2')],
    ['RegisterInstance', { ...instance, instanceId: 'i1', tags: ['blue'] }],
    ['RegisterInstance', { ...instance, instanceId: 'i2' }],
    ['DeregisterInstance', { service: 'api', instanceId: 'i2' }],
    ['CreateShardMap', { map: 'm', keyspace: 'range', shards }],
    ['SplitShard', { map: 'm', shardId: 's1', at: 'k', newShardId: 's2' }],
    ['PutRoute', { ...route, routeId: 'r1' }],
  ];
}

describeWith(missingHistory(FIRST_RELEASE), 'the SQL views of release 0.1', () => {
  const suffix = randomBytes(4).toString('hex');
  const [fullReader, narrowReader] = [`full_${suffix}`, `narrow_${suffix}`];
  let cluster: TestCluster;
  let database;
  let node;

  const sql = (text: string) => execute(database.url, text, '-c search_path=metad_n1');
  const request = (subject: string, body: object) => cluster.request(subject, body);
  const launch = (env: object, program?: string) =>
    cluster.launch('n1', {
      env: { DATABASE_URL: database.url, METAD_PARTITIONS: '4', ...env },
      program,
    });

  /** Runs the commands, and waits until the views show them. */
  async function write(typeField: string): Promise<void> {
    await cluster.ready('n1');
    const written: string[] = [];
    for (const [name, data] of commands(typeField)) {
      const body = { commandId: randomUUID(), data };
      const reply = await request(`cmd.prod.${name}`, body);
      expect(reply).not.toHaveProperty('error');
      written.push(reply['position'] as string);
    }
    await eventually('the views show all commands', async () => {
      const [{ done }] = await sql(`SELECT bool_and(wait_for(position, 100)) AS done
        FROM unnest('{${written.join(',')}}'::text[]) position`);
      return done === true;
    });
  }

  beforeAll(async () => {
    const first = await buildRelease(FIRST_RELEASE);
    [cluster, database] = [await TestCluster.open({ env: SPREAD }), await openTestDatabase()];
    launch({}, first.node);
    await write('kind');
    await cluster.stop('n1');
    await rm(cluster.disk('n1'), { recursive: true });
    await sql(`INSERT INTO audit (at, kind, via, action, outcome)
        VALUES (now(), 'access', 'http', 'old', 'done');
      CREATE ROLE ${fullReader}; CREATE ROLE ${narrowReader};
      GRANT USAGE ON SCHEMA metad_n1 TO ${fullReader}, ${narrowReader};
      GRANT SELECT ON ALL TABLES IN SCHEMA metad_n1 TO ${fullReader};
      GRANT SELECT ON resource, checkpoint TO ${narrowReader};
      CREATE TABLE own_notes (note text);
      CREATE VIEW public.databases WITH (security_barrier) AS
        SELECT resource_id, node FROM resource WHERE tenant_id = 'acme';
      CREATE VIEW public.namespaces AS SELECT namespace FROM history WHERE kind = 'tenant';
      CREATE VIEW public.kinds AS SELECT kind FROM resource;
      CREATE VIEW public.short_ids AS SELECT type FROM history WHERE record_id = 'db-1';
      CREATE MATERIALIZED VIEW public.cells AS SELECT cell FROM tenant`);

    node = launch({ METAD_TABLES: 'own' });
    await write('type');
  }, buildTimeoutMs);

  afterAll(async () => {
    await cluster?.close();
    await sql(`DROP OWNED BY ${fullReader}, ${narrowReader};
      DROP ROLE ${fullReader}, ${narrowReader}`).finally(() => database?.close());
  });

  it('moves the old tables aside, and keeps the audit', async () => {
    expect(node.text).toContain(`from schema metad_n1 to ${OLD}`);
    expect(await sql(`SELECT FROM ${OLD}.audit WHERE action = 'old'`)).toHaveLength(1);
    expect(await sql('SELECT * FROM metad_n1.own_notes')).toEqual([]);
  });

  it('keeps the privileges of readers without widening them', async () => {
    const readable = async (role: string) => {
      const rows =
        await sql(`SELECT name FROM unnest('{${VIEWS.join(',')},checkpoint}'::text[]) name
        WHERE has_table_privilege('${role}', name, 'SELECT')`);
      return rows.map(({ name }) => name);
    };
    expect(await readable(fullReader)).toEqual([...VIEWS, 'checkpoint']);
    expect(await readable(narrowReader)).toEqual(['resource', 'checkpoint']);
  });

  it("redirects users' views, and names those that it cannot redirect", async () => {
    const [view] = await sql(`SELECT pg_get_viewdef(oid) AS text, reloptions FROM pg_class
      WHERE oid = 'public.databases'::regclass`);
    expect(view).toEqual({
      text: expect.stringMatching(/FROM resource\s/),
      reloptions: ['security_barrier=true'],
    });
    expect(await sql('SELECT * FROM public.databases')).toEqual([
      { resource_id: 'db-1', node: 'c' },
    ]);
    const stale = /must be created again: ([^"]+)/.exec(node.text)?.[1].split(', ');
    expect(stale).toEqual(['public.cells', 'public.kinds', 'public.short_ids']);
    expect(await sql(`SELECT FROM public.kinds WHERE kind = 'db'`)).toHaveLength(1);
    expect(await sql('SELECT FROM public.short_ids')).not.toEqual([]);
  });

  it('erases a record from the tables of release 0.1 too', async () => {
    const count = async () => {
      const [counts] = await sql(`SELECT
        (SELECT count(*) FROM ${OLD}.history WHERE record_key = 'api/i1')::integer AS history,
        (SELECT count(*) FROM ${OLD}.service_instance)::integer AS instances,
        (SELECT count(*) FROM ${OLD}.resource)::integer AS resources`);
      return counts;
    };
    expect(await count()).toEqual({ history: 1, instances: 1, resources: 2 });
    const data = { service: 'api', instanceId: 'i1' };
    await request('cmd.prod.DeregisterInstance', { commandId: randomUUID(), data });
    const erased = { namespace: 'prod', kind: 'instance', id: 'api/i1' };
    const { targets } = await cluster.admin('n1', 'record.erase', erased);
    await eventually('the erasure is complete', async () => {
      const reply = await cluster.admin('n1', 'retention.check', { targets });
      expect(reply).toMatchObject({ done: true });
      return true;
    });
    expect(await count()).toEqual({ history: 0, instances: 0, resources: 2 });
  });
});
