// Release 0.10 stores tables, exports and a position in the flat form. The current code opens them.
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  releaseNamed,
} from '../../fixtures/releases.js';
import { Cluster } from './cluster.js';

const { commit } = releaseNamed('0.10');
const missing = missingHistory(commit) ?? missingNatsServer() ?? missingPostgres();

const FLAT = { METAD_FORM: 'flat' };
const OWN_TABLES = { METAD_FORM: 'nested', METAD_TABLES: 'own' };
const acme = { tenantId: 'acme', resourceId: 'db-1' };
const globex = { tenantId: 'globex', resourceId: 'db-1' };
const DATABASES = `CREATE VIEW public.databases AS SELECT tenant_id, kind FROM resource WHERE kind = 'db'`;

let release;
let cluster: Cluster;

const sql = (text: string) => cluster.sql(text, 'metad_n1');
const columnsOf = async (view: string) =>
  (await sql(`SELECT attname FROM pg_attribute WHERE attrelid = '${view}'::regclass`)).map(
    ({ attname }) => attname,
  );

async function startFlatCluster(): Promise<void> {
  cluster = await Cluster.open(['n1']);
  await cluster.start(release, FLAT);
  const client = await cluster.connect(release);
  await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu' });
  await client.command('AssignResource', { ...acme, node: 'a', type: 'db' });
  await client.command('AssignResource', { ...globex, node: 'b', labels: { a: '1', b: '2' } });
  await client.command('ClaimOwnership', { ...globex, owner: 'ann', ttlMs: 3_600_000 });
  await cluster.nodes.settled();
}

async function restart(build, env): Promise<void> {
  await cluster.nodes.stop('n1');
  await cluster.start(build, env);
}

async function waitForRebuilds(): Promise<void> {
  await eventually('the tables of the flat form are replaced', async () => {
    const flat = await sql(`SELECT FROM projection_version
      WHERE state = 'live' AND version = 1 AND projection IN ('tenant', 'resource', 'instance', 'history')`);
    return flat.length === 0;
  });
  await cluster.nodes.jobsEnded();
  await cluster.nodes.settled();
}

describeWith(missing, 'the flat form of release 0.10', () => {
  beforeAll(async () => {
    release = await buildRelease(commit);
  }, buildTimeoutMs);

  describe('after the upgrade', () => {
    const reader = `reader_${randomBytes(4).toString('hex')}`;
    const exported = new Map<string, string>();
    let changes;
    let position: string;
    let refusal;

    const metactl = (line: string) => cluster.tryMetactl(currentBuild, line);

    function save(name: string, text: string): string {
      writeFileSync(join(cluster.nodes.folder, name), text);
      return name;
    }

    async function resourcesOf(namespace: string) {
      const records = await cluster.metactl<[]>(currentBuild, `list resources -n ${namespace}`);
      return records.map(({ id, data, owner }) => ({ id, data, owner }));
    }

    beforeAll(async () => {
      await startFlatCluster();
      for (const format of ['records', 'csv']) {
        const { out } = await cluster.tryMetactl(
          release,
          `export resources -n prod --as ${format}`,
        );
        exported.set(format, out);
      }
      const reply = await cluster.nodes.request('query.prod.ListResources', { params: {} });
      position = reply['position'] as string;
      await sql(`${DATABASES};
        CREATE VIEW public.leases AS SELECT resource_id, ttl_ms FROM resource;
        CREATE MATERIALIZED VIEW public.kinds AS SELECT DISTINCT kind FROM resource;
        CREATE VIEW public.past AS SELECT kind FROM resource_as_of(now()) WHERE tenant_id = 'acme';
        CREATE VIEW public.changes AS SELECT record_key, record_id, type, record FROM history;
        CREATE ROLE ${reader}; GRANT SELECT ON tenant, resource TO ${reader};
        GRANT SELECT (type, record_key) ON history TO ${reader}`);
      changes = await sql('SELECT record_key, type FROM public.changes ORDER BY 1, 2');

      await cluster.nodes.stop('n1');
      const refused = cluster.nodes.launch('n1', { env: FLAT });
      refusal = { code: await refused.exited(), text: refused.text };
      await cluster.start(currentBuild, OWN_TABLES);
      await waitForRebuilds();
    });

    afterAll(async () => {
      await sql(`DROP OWNED BY ${reader}; DROP ROLE ${reader}`).finally(() => cluster.close());
    });

    it('is refused by a node, which names the step', () => {
      expect(refusal.code).not.toBe(0);
      expect(refusal.text).toMatch(/remove METAD_FORM.* set METAD_TABLES=own/);
    });

    it('leaves views without the flat columns, and with their privileges', async () => {
      expect(await columnsOf('tenant')).not.toContain('fence');
      expect(await columnsOf('resource')).not.toContain('kind');
      expect(await columnsOf('resource')).not.toContain('ttl_ms');
      expect(await columnsOf('history')).toContain('intent');
      expect(await sql(`SELECT type FROM resource_as_of(now()) ORDER BY 1`)).toEqual([
        { type: 'db' },
        { type: null },
      ]);
      const privileges = await sql(`SELECT
        has_table_privilege('${reader}', 'tenant', 'SELECT') AS tenant,
        has_table_privilege('${reader}', 'resource', 'SELECT') AS resource,
        has_column_privilege('${reader}', 'history', 'type', 'SELECT') AS type,
        has_column_privilege('${reader}', 'history', 'record', 'SELECT') AS record`);
      expect(privileges).toEqual([{ tenant: true, resource: true, type: true, record: false }]);
    });

    it('has tables that pass their verification', async () => {
      for (const name of ['tenant', 'resource', 'instance', 'history'])
        expect(await metactl(`projection verify ${name}`)).toMatchObject({ code: 0 });
    });

    it("keeps the meaning of resource.kind and history.record_key in users' views", async () => {
      expect(changes).toHaveLength(4);
      expect(await sql('SELECT record_key, type FROM public.changes ORDER BY 1, 2')).toEqual(
        changes,
      );
      const client = (await cluster.connect(currentBuild)).in('later');
      await client.command('AssignResource', { ...globex, node: 'a', type: 'db' });
      await client.command('AssignResource', { ...acme, node: 'a', type: 'queue' });
      await cluster.nodes.settled();
      expect(await sql('SELECT * FROM public.databases ORDER BY 1')).toEqual([
        { tenant_id: 'acme', kind: 'db' },
        { tenant_id: 'globex', kind: 'db' },
      ]);
      await sql('REFRESH MATERIALIZED VIEW public.kinds');
      const kinds = [{ kind: 'db' }, { kind: 'queue' }];
      expect(await sql('SELECT * FROM public.kinds ORDER BY 1')).toEqual([
        ...kinds,
        { kind: null },
      ]);
      expect(await sql('SELECT * FROM public.past ORDER BY 1')).toEqual(kinds);
    });

    it.each([
      ['SELECT * FROM public.leases', 'resource.ttl_ms'],
      ['SELECT FROM public.leases WHERE ttl_ms IS NULL', 'resource.ttl_ms'],
      [`SELECT FROM public.changes WHERE record_id = 'db-1'`, 'history.record_id'],
      ['SELECT record FROM public.changes', 'history.record'],
    ])('fails %s', async (query, column) => {
      await expect(sql(query)).rejects.toThrow(`the column ${column} of the flat form no longer`);
    });

    it("leaves a stand-in only for views that users' objects need, and names it", async () => {
      expect(await sql(`SELECT viewname FROM pg_views WHERE viewname ~ 'flat' ORDER BY 1`)).toEqual(
        [{ viewname: 'history (flat form)' }, { viewname: 'resource (flat form)' }],
      );
      expect(cluster.nodes.node('n1').text).toMatch(/metad_n1\.resource now use .*resource \(flat/);
    });

    it.each([
      ['records', 'flat.ndjson', /"id":"db-1"/, ''],
      ['csv', 'flat.csv', /^namespace,tenant,resource,node,kind,/, ' --command AssignResource'],
    ])('can be imported from an export as %s', async (format, name, flatPattern, flags) => {
      expect(exported.get(format)).toMatch(flatPattern);
      const line = `import ${save(name, exported.get(format)!)} --into ${format} --label ${format}`;
      expect(await metactl(line + flags)).toMatchObject({ code: 0 });
      expect(await resourcesOf(format)).toEqual(await resourcesOf('prod'));
    });

    it('is rejected in an export if only one copy of a field was edited', async () => {
      const [line] = exported.get('records')!.split('\n');
      const edited = save('edited.ndjson', JSON.stringify({ ...JSON.parse(line), node: 'z' }));
      expect(await metactl(`import ${edited} --into edited`)).toMatchObject({
        code: 4,
        err: expect.stringContaining('differs from "data.node"'),
      });
    });

    it('is accepted in a stored position', async () => {
      expect(position).toMatch(/^m1\.\w+\.\d+\.\d+,m1\./);
      const request = { params: {}, consistency: 'session', position };
      const { items } = await cluster.nodes.request('query.prod.ListResources', request);
      expect(items).toHaveLength(2);
      expect(await sql(`SELECT wait_for('${position}') AS done`)).toEqual([{ done: true }]);
    });
  });

  describe('that release 0.10 has left already', () => {
    afterAll(() => cluster.close());

    it('gives resource.kind, which that release made null, its meaning again', async () => {
      await startFlatCluster();
      await sql(DATABASES);
      await restart(release, OWN_TABLES);
      await waitForRebuilds();
      expect(await sql('TABLE public.databases')).toEqual([]);

      await restart(currentBuild, OWN_TABLES);
      expect(await sql('TABLE public.databases')).toEqual([{ tenant_id: 'acme', kind: 'db' }]);
      expect(await columnsOf('resource')).not.toContain('kind');
    });
  });
});
