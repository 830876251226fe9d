/**
 * Runs the same commands on a node of the first release and on a current node in the flat form, and
 * compares their SQL views. Both nodes use the schema `metad_n1` of one database in turn.
 */
import { randomBytes, randomUUID } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { describeWith } from '../../../fixtures/needs.js';
import { buildRelease, buildTimeoutMs, missingHistory, releases } from '../../../fixtures/releases.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { execute, openTestDatabase } from '../../../fixtures/test-database.js';

const FIRST_RELEASE = releases[0].commit;
const OLD = 'metad_n1_first_release';
const VIEWS = ['tenant', 'resource', 'service_instance', 'shard', 'route', 'history'];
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
  let flatNode;
  let nestedLog: string;
  let positions: string[];

  const sql = (text: string) => execute(database.url, text, '-c search_path=metad_n1');
  const request = (subject: string, body: object) => cluster.request(subject, body);
  const launch = (env: object, program?: string) =>
    cluster.launch('n1', {
      env: { DATABASE_URL: database.url, METAD_PARTITIONS: '4', ...env },
      program,
    });

  /** Runs the commands, waits until the views show them, and returns their positions. */
  async function write(typeField: string): Promise<string[]> {
    await cluster.ready('n1');
    const written: string[] = [];
    for (const [name, data] of commands(typeField)) {
      const body = { commandId: randomUUID(), data };
      const reply = await request(`cmd.prod.${name}`, body);
      expect(reply).not.toHaveProperty('error');
      written.push(reply['position'] as string);
    }
    await eventually('the views show all commands', async () => {
      const [{ done }] = await sql(`SELECT wait_for('${written.join(',')}', 100) AS done`);
      return done === true;
    });
    return written;
  }

  const columnsOf = (schema: string, view: string) =>
    sql(`SELECT attname, format_type(atttypid, NULL) FROM pg_attribute
      WHERE attrelid = '${schema}.${view}'::regclass AND attnum > 0 ORDER BY attnum`);

  async function expectEqualViews(): Promise<void> {
    // Times, log indexes and ids differ between two runs, so only their presence is compared.
    const varying = /^(version|fence|.*index|.*_at|valid_from|valid_to|command_id)$/;
    for (const view of VIEWS) {
      const columns = await columnsOf(OLD, view);
      expect((await columnsOf('metad_n1', view)).slice(0, columns.length)).toEqual(columns);
      const cells = columns.map(({ attname }) =>
        varying.test(attname as string)
          ? `${attname as string} IS NULL AS ${attname as string}`
          : attname,
      );
      const rowsOf = (schema: string) =>
        sql(`SELECT * FROM (SELECT ${cells.join(', ')} FROM ${schema}.${view}) r
          ORDER BY to_jsonb(r)::text`);
      const expected = await rowsOf(OLD);
      expect(expected).not.toEqual([]);
      expect(await rowsOf('metad_n1')).toEqual(expected);
    }
  }

  beforeAll(async () => {
    const first = await buildRelease(FIRST_RELEASE);
    [cluster, database] = [await TestCluster.open(), await openTestDatabase()];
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
        SELECT resource_id, node, ttl_ms FROM resource WHERE kind = 'db';
      CREATE MATERIALIZED VIEW public.cells AS SELECT cell FROM tenant`);

    const nestedNode = launch({ METAD_TABLES: 'own' });
    await nestedNode.says(/was left unchanged/);
    nestedLog = nestedNode.text;
    await cluster.stop('n1');

    flatNode = launch({ METAD_FORM: 'flat' });
    positions = await write('type');
  }, buildTimeoutMs);

  afterAll(async () => {
    await cluster?.close();
    await sql(`DROP OWNED BY ${fullReader}, ${narrowReader};
      DROP ROLE ${fullReader}, ${narrowReader}`).finally(() => database?.close());
  });

  it('moves the old tables aside only in the flat form, and keeps the audit', async () => {
    expect(nestedLog).toContain('Set METAD_FORM=flat');
    expect(flatNode.text).toContain(`from schema metad_n1 to ${OLD}`);
    expect(await sql(`SELECT FROM ${OLD}.audit WHERE action = 'old'`)).toHaveLength(1);
    expect(await sql('SELECT * FROM metad_n1.own_notes')).toEqual([]);
  });

  it('has the same columns, types and values', expectEqualViews);

  it('keeps the privileges of readers without widening them', async () => {
    const readable = async (role: string) => {
      const rows =
        await sql(`SELECT name FROM unnest('{${VIEWS.join(',')},checkpoint}'::text[]) name
        WHERE has_table_privilege('${role}', name, 'SELECT')`);
      return rows.map(({ name }) => name);
    };
    expect(await readable(fullReader)).toEqual([...VIEWS, 'checkpoint']);
    expect(await readable(narrowReader)).toEqual(['resource']);
    expect(flatNode.text).toContain(`grants all views: ${narrowReader}`);
  });

  it("redirects users' views, and names those that it cannot redirect", async () => {
    const [view] = await sql(`SELECT pg_get_viewdef(oid) AS text, reloptions FROM pg_class
      WHERE oid = 'public.databases'::regclass`);
    expect(view).toEqual({
      text: expect.stringMatching(/FROM resource\s/),
      reloptions: ['security_barrier=true'],
    });
    expect(await sql('SELECT * FROM public.databases')).toEqual([
      { resource_id: 'db-1', node: 'c', ttl_ms: String(2 * hour) },
    ]);
    expect(flatNode.text).toContain('must be created again: public.cells');
  });

  it('knows the projection name service_instance in checkpoint and wait_for', async () => {
    const wait = `SELECT wait_for('${positions.join(',')}', '1 s', 'service_instance') AS done`;
    expect(await sql(wait)).toEqual([{ done: true }]);
    expect(await sql(`SELECT FROM checkpoint WHERE projection = 'service_instance'`)).toHaveLength(
      4,
    );
  });

  it('shows the projection name service_instance in admin replies and metrics', async () => {
    for (const name of ['service_instance', 'instance']) {
      const { items } = await cluster.admin('n1', 'projection.list', { name });
      expect(items).toMatchObject([{ name: 'service_instance' }]);
    }
    const { jobId } = await cluster.admin('n1', 'projection.verify', { name: 'service_instance' });
    const job = await eventually('the verification ends', async () => {
      const shown = await cluster.admin('n1', 'job.show', { jobId });
      return shown['state'] === 'running' ? null : shown;
    });
    expect(job).toMatchObject({ projection: 'service_instance', state: 'done' });
    const http = /"http":"([^"]+)"/.exec(flatNode.text)?.[1];
    const metrics = await (await fetch(`${http}/metrics`)).text();
    expect(metrics).toMatch(/metad_projection_version\{[^}]*projection="service_instance"/);
  });

  it("answers metad's own history queries and the _as_of functions", async () => {
    const params = { kind: 'resource', id: 'acme/db-1' };
    const { items } = await request('query.prod.GetHistory', { params });
    expect(items).toMatchObject([
      { type: 'ResourceAssigned', record: { data: { type: 'db' } }, validTo: expect.any(String) },
      { type: 'OwnershipClaimed' },
      { type: 'ResourceAssigned' },
      { type: 'OwnershipTransferred', validTo: null },
    ]);
    for (const view of ['tenant', 'resource']) {
      const rowsOf = (from: string) =>
        sql(`SELECT to_jsonb(r) - 'ttl_ms' AS row FROM ${from} r ORDER BY 1`);
      expect(await rowsOf(`${view}_as_of(now())`)).toEqual(await rowsOf(view));
    }
  });

  it.each([
    `history WHERE record_id = 'db-1'`,
    `history WHERE kind = 'resource' AND namespace = 'prod' AND record_key = 'acme/db-1'`,
    `resource WHERE kind = 'db'`,
  ])('can use an index for %s', async (from) => {
    const plan = await execute(
      database.url,
      `EXPLAIN SELECT * FROM ${from}`,
      '-c search_path=metad_n1 -c enable_seqscan=off',
    );
    expect(JSON.stringify(plan)).toMatch(/Index Cond: .*'(acme\/)?db(-1)?'/);
  });

  it('keeps the views through rebuilds from the log and from a snapshot', async () => {
    const rebuilds = [...VIEWS.map((name) => ({ name })), { name: 'resource', source: 'snapshot' }];
    for (const body of rebuilds) {
      const { jobId } = await cluster.admin('n1', 'projection.rebuild', body);
      const state = await eventually(`the rebuild of ${body.name} ends`, async () => {
        const [job] = await sql(`SELECT state FROM projection_job WHERE job_id = '${jobId}'`);
        return ['done', 'failed'].includes(job['state'] as string) ? job['state'] : null;
      });
      expect(state).toBe('done');
    }
    await expectEqualViews();
  });

  it('rebuilds the tables when the form changes, in both directions', async () => {
    await sql('DROP VIEW public.databases');
    const hasColumn = async (view: string, column: string) =>
      (await columnsOf('metad_n1', view)).some(({ attname }) => attname === column);
    for (const form of ['nested', 'flat']) {
      await cluster.stop('n1');
      launch({ METAD_FORM: form, METAD_TABLES: 'own' });
      await eventually(`the views are ${form}`, async () => {
        const found = [
          await hasColumn('tenant', 'fence'),
          await hasColumn('resource', 'kind'),
          await hasColumn('history', 'record_key'),
        ];
        return found.every((one) => one === (form === 'flat'));
      });
    }
    await expectEqualViews();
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
