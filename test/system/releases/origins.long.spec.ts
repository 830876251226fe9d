// Three nodes of release 0.9 are stopped and opened by the current build, whose role may not replace the
// views of the history. A user's view reads `change`, and a read model runs. The tests run in order.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { eventually, pause } from '../../fixtures/eventually.js';
import { LoadPace } from '../../fixtures/load-pace.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { MOVE_TENANT, placementKind } from '../../fixtures/placement-kind.js';
import {
  bridgingReleaseOf,
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  releaseNamed,
} from '../../fixtures/releases.js';
import { execute } from '../../fixtures/test-database.js';
import { Cluster, members } from './cluster.js';

const earlier = releaseNamed('0.9');
const { commit } = earlier;
const missing = missingHistory(commit) ?? missingNatsServer() ?? missingPostgres();
const VERSIONS = `SELECT projection, version FROM projection_version WHERE state = 'live' ORDER BY 1`;
const SCRIPT = 'schema print --upgrade --level 10 --schema metad --role metad_node';
const pauseMs = 50;
const pace = new LoadPace();

let postgres, cluster, release, bridging, env, client, application, model, load, versions;
let isWriting = true;
/** The number of acknowledged changes of each placement. */
const counts = new Map();

const sql = (text) => execute<any>(postgres.url, text, '-c search_path=metad');

/** Starts a read model with the packages of the bridging release. It counts the changes of each placement. */
async function startReadModel() {
  const importFile = (path) => import(pathToFileURL(path).href);
  const { resolve } = createRequire(join(bridging.root, 'package.json'));
  const importPackage = (specifier) => importFile(resolve(specifier));
  const importClient = (entry) => importFile(join(bridging.client, '..', entry, 'index.js'));
  const { NestFactory } = await importPackage('@nestjs/core');
  const { CqrsModule, EventsHandler } = await importPackage('@nestjs/cqrs');
  const { TypeOrmModule } = await importPackage('@nestjs/typeorm');
  const { Column, Entity, PrimaryColumn } = await importPackage('typeorm');
  const { MetadataClientModule } = await importClient('nest');
  const { eventsOf } = await importClient('cqrs');
  const { getReadModelToken, MetadataReadModelModule, ReadModel } =
    await importClient('read-model');
  const { PlacementChanged } = eventsOf({
    ...placementKind(),
    events: { PlacementChanged: 'put' },
  });
  class Changes {}
  PrimaryColumn('text')(Changes.prototype, 'tenant');
  Column('integer')(Changes.prototype, 'count');
  Entity('changes')(Changes);
  class CountChanges {
    async handle({ data: { tenant } }, tables) {
      const row = await tables.get(Changes, { tenant });
      tables.put(Changes, { tenant, count: (row?.count ?? 0) + 1 });
    }

    onErased({ id }, tables) {
      tables.delete(Changes, { tenant: id });
    }
  }
  EventsHandler(PlacementChanged)(CountChanges);
  ReadModel({ name: 'counts', version: 1, entities: [Changes], needs: 'history' })(CountChanges);
  const imports = [
    CqrsModule.forRoot(),
    TypeOrmModule.forRoot({ type: 'postgres', url: postgres.url }),
    MetadataClientModule.forRoot({ servers: cluster.nodes.broker.url, namespace: 'prod' }),
    MetadataReadModelModule.forRoot(),
    MetadataReadModelModule.forFeature([CountChanges]),
  ];
  const module = { module: class Application {}, imports, providers: [CountChanges] };
  const options = { logger: false, abortOnError: false };
  application = await NestFactory.createApplicationContext(module, options);
  model = application.get(getReadModelToken(CountChanges));
}

async function apply(commands?) {
  const written = placementKind(commands);
  expect(await cluster.nodes.admin('_any', 'kind.apply', { written })).not.toHaveProperty('error');
  await eventually('the kind is ready', async () => {
    const { state, refused } = await cluster.nodes.admin('_any', 'kind.show', {
      kind: 'placement',
    });
    return state === 'ready' && refused === undefined;
  });
}

/** Every command has a correlation id, so each change from level 10 on has an origin. */
async function change(sender, command, tenant, field) {
  const count = (counts.get(tenant) ?? 0) + 1;
  const meta = { correlationId: `${tenant}-${count}` };
  await sender.command(command, { tenant, [field]: `cell-${count}` }, { meta });
  counts.set(tenant, count);
}

async function write() {
  for (let round = 0; isWriting; round += 1) {
    await change(client, 'PutPlacement', `t${round % 8}`, 'cell');
    await pause(pauseMs);
    await pace.next();
  }
}

async function expectVerifiedWithoutRebuild() {
  await cluster.nodes.settled();
  await cluster.metactl(currentBuild, 'projection verify --all');
  expect(await sql(VERSIONS)).toEqual(versions);
  const { items } = await client.query('GetHistory', { kind: 'placement', id: 't0' });
  expect(items[0].data).toEqual({ tenant: 't0', cell: 'cell-1' });
}

describeWith(missing, 'the history of release 0.9', () => {
  beforeAll(async () => {
    release = await buildRelease(commit);
    bridging = await buildRelease(bridgingReleaseOf(earlier).commit);
  }, 2 * buildTimeoutMs);

  beforeAll(async () => {
    postgres = await OwnPostgres.start();
    await sql(`CREATE ROLE metad_node LOGIN PASSWORD 'secret';
      GRANT CREATE ON DATABASE ${new URL(postgres.url).pathname.slice(1)} TO metad_node`);
    const url = Object.assign(new URL(postgres.url), {
      username: 'metad_node',
      password: 'secret',
    });
    env = { DATABASE_URL: url.href };
    cluster = await Cluster.open();
    await cluster.start(release, env);
    await apply();
    client = await cluster.connect(bridging);
    await startReadModel();
    await change(client, 'PutPlacement', 't0', 'cell');
    await client.query('ListPlacements', {});
    await sql(`CREATE VIEW public.report AS SELECT * FROM change WHERE kind = 'placement'`);
    await cluster.nodes.jobsEnded();
    versions = await sql(VERSIONS);
    load = write();
  });

  afterAll(async () => {
    isWriting = false;
    await load?.catch(() => undefined);
    await application?.close();
    await cluster?.close();
    await postgres?.close();
  });

  it("waits for the owner's script, which the health check names, while the records are served", async () => {
    await cluster.nodes.stop(...members);
    await sql('ALTER FUNCTION record_as_of OWNER TO CURRENT_USER');
    for (const node of members) cluster.nodes.launch(node, { env });
    await pace.slowlyDuring(cluster.nodes.ready(...members));
    await change(client, 'PutPlacement', 'served', 'cell');
    const { items } = await client.query('ListPlacements', {});
    expect(items.map(({ id }) => id)).toContain('served');
    await eventually('the health check fails and names the script', async () => {
      const { code, out } = await cluster.tryMetactl(currentBuild, 'check health');
      expect(out).toContain('metad schema print --upgrade --level 10');
      return code !== 0;
    });
  });

  it("continues after the owner's script, without a rebuild", async () => {
    const { code, out } = await cluster.run(currentBuild.metad, SCRIPT.split(' '));
    expect(code).toBe(0);
    await sql(out);
    await eventually('the cluster is healthy', () => cluster.metactl(currentBuild, 'check health'));
    await expectVerifiedWithoutRebuild();
  });

  it('gains the origins, and its readers see the changes as before', async () => {
    await apply({ MoveTenant: MOVE_TENANT });
    await change(client, 'PutPlacement', 'acme', 'cell');
    for (const sender of [client, await cluster.connect(currentBuild)])
      await change(sender, 'MoveTenant', 'acme', 'to');
    await expectVerifiedWithoutRebuild();
    isWriting = false;
    await load;

    const { items } = await client.query('GetHistory', { kind: 'placement', id: 'acme' });
    expect(items.map(({ data, intent }) => [data.cell, intent?.input.to])).toEqual([
      ['cell-1', undefined],
      ['cell-2', 'cell-2'],
      ['cell-3', 'cell-3'],
    ]);
    const expected = [...counts].sort().map(([tenant, count]) => ({ tenant, count }));
    await eventually("the user's view and the read model have every change", async () => {
      expect(
        await sql(`SELECT data ->> 'tenant' AS tenant, count(DISTINCT data ->> 'cell')::integer
          FROM public.report GROUP BY 1 ORDER BY 1`),
      ).toEqual(expected);
      expect(await sql('SELECT tenant, count FROM counts_v1.changes ORDER BY 1')).toEqual(expected);
      return model.isReady();
    });
    await eventually('the replicas are equal', () => cluster.metactl(currentBuild, 'check digest'));
  });
});
