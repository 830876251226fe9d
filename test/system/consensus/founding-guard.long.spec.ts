import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startOwnBroker } from '../../fixtures/broker/test-broker.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { DEFAULT_GUARDS } from '../../fixtures/cluster/test-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { HeldLink } from '../../fixtures/held-link.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { execute } from '../../fixtures/test-database.js';

const metad = fileURLToPath(new URL('../../../dist/src/main.js', import.meta.url));
const TABLES = /no new cluster is founded: .*holds the tables of cluster .*`metad restore`.*=off/;
const UNCHECKED = /no new cluster is founded: .*cannot be checked/;

let postgres: OwnPostgres;
let cluster: TestCluster;

beforeAll(async () => {
  postgres = await OwnPostgres.start();
  // Service discovery must find only the nodes of this suite.
  const broker = await startOwnBroker();
  cluster = await TestCluster.open({ nodes: 2, broker, database: postgres, env: DEFAULT_GUARDS });
});
afterAll(() => cluster.close());

const metactl = (...args: string[]) =>
  runMetactl(cluster.broker.url, args, { METAD_SUBJECT_PREFIX: cluster.broker.prefix });
const backup = () => join(cluster.folder, 'backup');

async function lose(...names: string[]) {
  await cluster.kill(...names);
  for (const name of names) await rm(cluster.disk(name), { recursive: true });
}

async function restore() {
  const flags = ['--node', 'n1', '--members', 'n1,n2', '--data-dir', cluster.disk('n1')];
  const restoring = new ProcessUnderTest(metad, ['restore', backup(), ...flags], {});
  return { code: await restoring.exited(), text: restoring.text };
}

describe('a cluster with the founding guard', () => {
  it('waits for its database at the first start, and then founds', async () => {
    await postgres.stop();
    await cluster.launch('n2').says(/not responding: n1\. Besides, .*ECONNREFUSED/);
    await cluster.launch('n1').says(UNCHECKED);
    await postgres.startAgain();
    await cluster.ready('n1', 'n2');
    await cluster.client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    await cluster.settled();
    expect(await cluster.metactl(['backup', 'create', backup()])).toMatchObject({ code: 0 });
  });

  it('serves only probes and metrics over HTTP without tokens', async () => {
    const statusOf = async (path: string) => (await fetch(cluster.httpOf('n1') + path)).status;
    const paths = ['/readyz', '/metrics', '/api/v1/watch/prod', '/'];
    expect(await Promise.all(paths.map(statusOf))).toEqual([200, 200, 403, 403]);
  });

  it('starts without a node secret once it exists, but then fails the health check', async () => {
    await cluster.stop('n1', 'n2');
    for (const name of cluster.nodes) cluster.launch(name, { env: { METAD_NODE_SECRET: '' } });
    await cluster.ready('n1', 'n2');
    await cluster.settled();
    const { code, out, err } = await metactl('check', 'health');
    expect(code).not.toBe(0);
    expect(out + err).toContain('METAD_NODE_SECRET is not set on n1, n2');
    await eventually('the nodes may be restarted', async () => {
      const restart = await metactl('check', 'restart');
      return restart.code === 0 && restart.out.includes('warning: METAD_NODE_SECRET is not set');
    });
    await lose('n1', 'n2');
    for (const name of cluster.nodes) cluster.launch(name, { env: { METAD_NODE_SECRET: '' } });
    await cluster.node('n2').says(/no new cluster is founded: METAD_NODE_SECRET is not set/);
  });

  it('founds nothing after all disks are lost, even if one node has the guard off', async () => {
    await lose('n1', 'n2');
    const port = await testPort();
    const env = { METAD_FOUNDING_GUARD: 'off', METAD_PROBE_PORT: String(port) };
    await cluster.launch('n2').says(TABLES);
    await cluster.launch('n1', { env }).says(TABLES);

    expect((await fetch(`http://127.0.0.1:${port}/livez`)).status).toBe(200);
    const readiness = await fetch(`http://127.0.0.1:${port}/readyz`);
    expect([readiness.status, await readiness.text()]).toEqual([
      503,
      expect.stringMatching(TABLES),
    ]);
    for (const line of ['cluster status', 'check health']) {
      const { code, err } = await metactl(...line.split(' '));
      expect(code).not.toBe(0);
      expect(err).toMatch(TABLES);
    }
    await expect(cluster.requestOnce('cmd.prod.PlaceTenant')).rejects.toThrow(/no responders/i);
    expect(cluster.node('n1').text.match(new RegExp(TABLES, 'g'))).toHaveLength(1);
  });

  it('is restored in the directory of a node that has waited, while the database is down', async () => {
    expect(await restore()).toEqual({ code: 1, text: expect.stringContaining('in use') });
    await cluster.stop('n1');
    await postgres.stop();
    await cluster.node('n2').says(UNCHECKED);
    expect(await restore()).toMatchObject({ code: 0 });
    cluster.launch('n1');
    await cluster.ready('n1', 'n2');
    const { item } = await cluster.client.query('GetTenant', { tenantId: 'acme' });
    expect(item.data.cell).toBe('eu-1');
    await postgres.startAgain();
    await cluster.settled();
    await lose('n1', 'n2');
  });

  it('runs a drill, also beside the tables of the previous one', async () => {
    const env = { METAD_CLUSTER: 'drill', DATABASE_SCHEMA: 'drill' };
    const flags = ['--node', 'd1', '--data-dir', cluster.disk('d1')];
    for (let drill = 0; drill < 2; drill += 1) {
      const restoring = new ProcessUnderTest(metad, ['restore', backup(), ...flags], env);
      expect(await restoring.exited()).toBe(0);
      await cluster.launch('d1', { members: ['d1'], env }).ready();
      await cluster.settled();
      await lose('d1');
    }
  });
});

describe('a single node with the founding guard', () => {
  const launch = (env: NodeJS.ProcessEnv) => cluster.launch('n1', { members: ['n1'], env });

  it('names the restore first if it was founded with the guard off', async () => {
    const advice = /`metad restore`.*`metactl schema adopt`/;
    await launch({ METAD_FOUNDING_GUARD: 'off' }).says(advice);
    await cluster.ready('n1');
    expect(await (await fetch(`${cluster.httpOf('n1')}/readyz?verbose`)).text()).toMatch(advice);
    expect((await metactl('check', 'tables')).out).toMatch(advice);
    const { err } = await cluster.metactl(['backup', 'create', backup()]);
    expect(err).toMatch(/another incarnation.*`metad restore`/);
    await lose('n1');
  });

  it('waits while the database is silent, and can be stopped meanwhile', async () => {
    const url = new URL(postgres.url);
    const link = await HeldLink.listen(Number(url.port));
    link.hold();
    url.port = String(link.port);
    const node = launch({ DATABASE_URL: url.href, DATABASE_SCHEMA: 'fresh' });
    await node.says(/no new cluster is founded: the database of n1 has not answered yet/);
    expect(await node.stop()).toBe(0);
    await link.close();
  });

  it('finds the shared tables although it has its own, and starts afresh in another schema', async () => {
    await launch({ METAD_TABLES: 'own' }).says(/schema metad holds the tables.*=off/);
    await cluster.stop('n1');
    await launch({ DATABASE_SCHEMA: 'fresh' }).ready();
    await lose('n1');
  });

  it('needs to read its own schema, but no other', async () => {
    await execute(
      postgres.url,
      `CREATE ROLE limited LOGIN PASSWORD 'limited'; CREATE SCHEMA metad_n1 AUTHORIZATION limited`,
    );
    const url = Object.assign(new URL(postgres.url), { username: 'limited', password: 'limited' });
    await launch({ DATABASE_URL: url.href }).says(/cannot be used.*permission denied/);
    await cluster.stop('n1');
    const own = { DATABASE_URL: url.href, METAD_TABLES: 'own' };
    await launch(own).ready();
    await cluster.settled();
    await lose('n1');
    await launch(own).says(/schema metad_n1 holds the tables.*=off/);
    await cluster.stop('n1');
  });

  it('founds in a prepared schema, but not beside the tables of release 0.1', async () => {
    await execute(
      postgres.url,
      `CREATE SCHEMA first; CREATE TABLE first.schema_migration AS SELECT 'Records1790000000002' AS name`,
    );
    await launch({ DATABASE_SCHEMA: 'first' }).says(/release 0\.1.*`metad migrate`.*=off/);
    await cluster.stop('n1');
    await execute(postgres.url, 'DELETE FROM metad.schema_owner; DROP SCHEMA metad_n1 CASCADE');
    await launch({}).ready();
  });
});
