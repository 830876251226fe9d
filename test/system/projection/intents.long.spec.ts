import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { currentBuild } from '../../cluster/process/release-builds.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import {
  expectMetactl,
  LayoutChange,
  restoreOnlyNode,
} from '../../fixtures/cluster/layout-change.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { MOVE_TENANT, placementKind } from '../../fixtures/placement-kind.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { execute } from '../../fixtures/test-database.js';

// The owner creates the schema from `metad schema print`. The node's role first has only the privileges
// for a new kind, and becomes a member of the owning role for the rebuilds. The tests run in order.

const PLANTED = 'planted-ticket';
const intentOf = (input, event = 'TenantMoved') => ({ command: 'MoveTenant', event, input });
const expected = {
  acme: [
    {},
    { intent: intentOf({ to: 'eu-2', ticket: PLANTED }), correlationId: 'c-1', causationId: 'e-1' },
    { intent: intentOf({ to: 'eu-3' }) },
  ],
  beta: [{}, { intent: intentOf({ to: 'eu-3', ticket: 'kept' }) }],
};

let postgres: OwnPostgres;
let cluster: TestCluster;

const sql = (text: string) => execute<any>(postgres.url, text, '-c search_path=metad');
const send = (name: string, data: object, options = {}) =>
  (cluster.client.newSession() as any).command(name, data, options);

async function apply(commands, dropEvents?): Promise<void> {
  const written = placementKind(commands);
  expect(await cluster.admin('_any', 'kind.apply', { written, dropEvents })).not.toHaveProperty(
    'error',
  );
  await eventually('the kind is ready', async () => {
    const { state, refused } = await cluster.admin('_any', 'kind.show', { kind: 'placement' });
    return state === 'ready' && refused === undefined;
  });
}

const originIn = ({ intent, cause, correlationId, causationId }) =>
  JSON.parse(
    JSON.stringify({ intent, cause, correlationId, causationId }, (_, one) => one ?? undefined),
  );

async function expectOrigins(): Promise<void> {
  for (const [id, origins] of Object.entries(expected)) {
    const { items } = await eventually('the history is readable', () =>
      (cluster.client.newSession() as any).query('GetHistory', { kind: 'placement', id }),
    );
    expect(items.map(originIn)).toEqual(origins);
    for (const view of ['change', 'history']) {
      const rows =
        await sql(`SELECT *, correlation_id AS "correlationId", causation_id AS "causationId"
        FROM ${view} WHERE record_id = '${id}' AND record IS NOT NULL ORDER BY version`);
      expect(rows.map(originIn)).toEqual(origins);
      expect(rows.map(({ data }) => data)).toEqual(items.map(({ data }) => data));
    }
  }
  await cluster.jobsEnded();
  await expectMetactl(cluster, 'projection verify history');
}

async function rebuild(): Promise<void> {
  const [{ version }] = await sql(
    `SELECT max(version) AS version FROM projection_version WHERE projection = 'history'`,
  );
  await expectMetactl(cluster, 'projection rebuild history');
  await cluster.jobsEnded();
  const live = `SELECT version FROM projection_version WHERE projection = 'history' AND state = 'live'`;
  expect(await sql(live)).toEqual([{ version: version + 1 }]);
}

/** Returns the tables that have the planted input in any column. */
async function findPlanted(): Promise<string[]> {
  const found = [];
  for (const { tablename } of await sql(
    `SELECT tablename FROM pg_tables WHERE schemaname = 'metad'`,
  )) {
    const rows = await sql(`SELECT FROM "${tablename}" t WHERE t::text LIKE '%${PLANTED}%'`);
    if (rows.length > 0) found.push(tablename);
  }
  return found;
}

beforeAll(async () => {
  postgres = await OwnPostgres.start();
  const line = 'schema print --schema metad --role metad_node';
  const script = new ProcessUnderTest(currentBuild.node, line.split(' '), {});
  expect(await script.exited()).toBe(0);
  await sql(`CREATE ROLE metad_node LOGIN PASSWORD 'secret'; CREATE ROLE metad_owner;
    GRANT CREATE ON DATABASE ${new URL(postgres.url).pathname.slice(1)} TO metad_owner`);
  await sql(`SET ROLE metad_owner; ${script.text}; GRANT CREATE ON SCHEMA metad TO metad_node`);
  const url = Object.assign(new URL(postgres.url), { username: 'metad_node', password: 'secret' });
  cluster = await TestCluster.start({
    database: { url: url.href, close: async () => undefined },
    env: SPREAD,
  });
});

afterAll(async () => {
  await cluster?.close();
  await postgres?.close();
});

it('has the origins in the live history, although the role owns no view', async () => {
  await apply({ MoveTenant: MOVE_TENANT });
  for (const tenant of ['acme', 'beta']) await send('PutPlacement', { tenant, cell: 'eu-1' });
  const meta = { correlationId: 'c-1', causationId: 'e-1' };
  await send('MoveTenant', { tenant: 'acme', to: 'eu-2', ticket: PLANTED }, { meta });
  await send('Transaction', {
    commands: [
      { command: 'MoveTenant', data: { tenant: 'acme', to: 'eu-3' } },
      { command: 'MoveTenant', data: { tenant: 'beta', to: 'eu-3', ticket: 'kept' } },
    ],
  });
  await expectOrigins();
});

it('keeps them after the command was changed and removed, also through a rebuild', async () => {
  await sql('GRANT metad_owner TO metad_node');
  const input = { cellId: { type: 'id' } };
  await apply(
    {
      MoveTenant: { ...MOVE_TENANT, input, set: { cell: 'input.cellId' }, event: 'Relocated' },
    },
    ['TenantMoved'],
  );
  await send('MoveTenant', { tenant: 'beta', cellId: 'eu-4' });
  expected.beta.push({ intent: intentOf({ cellId: 'eu-4' }, 'Relocated') });
  await expectOrigins();
  await apply(undefined, ['Relocated']);
  await rebuild();
  await expectOrigins();
});

it('keeps them through a restore', async () => {
  const incarnation = `SELECT DISTINCT incarnation FROM checkpoint WHERE projection = 'history'`;
  const [former] = await sql(incarnation);
  const backup = join(cluster.folder, 'backup');
  await expectMetactl(cluster, `backup create ${backup}`);
  await restoreOnlyNode(cluster, backup);
  await eventually('the history has been rebuilt', async () => {
    return (await sql(incarnation))[0].incarnation !== former.incarnation;
  });
  await expectOrigins();
});

it('keeps them through a change of the layout', async () => {
  const change = new LayoutChange(cluster, '--partitions 3', postgres.url);
  await change.run();
  await change.expectSameHistory();
  await expectOrigins();
});

it('removes the inputs of an erased record from every table', async () => {
  await rebuild();
  expect(await findPlanted()).toHaveLength(2);
  await send('DeletePlacement', { tenant: 'acme' });
  await expectMetactl(cluster, 'erase placement acme -n prod --yes --wait');
  expect(await findPlanted()).toEqual([]);
  expected.acme = [];
  await rebuild();
  expect(await findPlanted()).toEqual([]);
  await expectOrigins();
});
