// Upgrades three nodes of a release, raises the feature level, and replaces the application of the
// release with a current one. Meanwhile writes go on, and two read models follow them.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { LEVEL_OF } from '@metad/contract';
import { eventually, patienceMs, pause } from '../../fixtures/eventually.js';
import { LoadPace } from '../../fixtures/load-pace.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import {
  bridgingReleaseOf,
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
  raisedReleasesWith,
} from '../../fixtures/releases.js';
import { Cluster, members, rollingRestarts } from './cluster.js';

const NEEDS = ['history', 'records'];
const pauseMs = 20;
const pace = new LoadPace();
/** The last acknowledged cell of each tenant. A tenant's cells count up from 1. */
let cells;
let cluster, applications, client, load, isWriting, errors;

/** Starts a Nest application with the packages of a build. Its `history` model counts each tenant's placements. */
async function startApplication(build) {
  const importFile = (path) => import(pathToFileURL(path).href);
  const { resolve } = createRequire(join(build.root, 'package.json'));
  const importPackage = (specifier) => importFile(resolve(specifier));
  const importClient = (entry) => importFile(join(build.client, '..', entry, 'index.js'));
  const { NestFactory } = await importPackage('@nestjs/core');
  const { CqrsModule, EventsHandler } = await importPackage('@nestjs/cqrs');
  const { TypeOrmModule } = await importPackage('@nestjs/typeorm');
  const { Column, Entity, PrimaryColumn } = await importPackage('typeorm');
  const { TenantEvicted, TenantPlaced } = await importClient('cqrs');
  const { MetadataClientModule } = await importClient('nest');
  const { getReadModelToken, MetadataReadModelModule, ReadModel } =
    await importClient('read-model');

  class Tally {}
  PrimaryColumn('text')(Tally.prototype, 'id');
  Column('integer')(Tally.prototype, 'count');
  Entity()(Tally);
  const models = NEEDS.map((needs) => {
    class Model {
      async handle({ change: { id }, data }, tables) {
        const counted = async () => ((await tables.get(Tally, { id }))?.count ?? 0) + 1;
        tables.put(Tally, { id, count: needs === 'history' ? await counted() : Number(data.cell) });
      }

      onErased({ id }, tables) {
        tables.delete(Tally, { id });
      }
    }
    EventsHandler(TenantPlaced, TenantEvicted)(Model);
    ReadModel({ name: needs, version: 1, entities: [Tally], needs })(Model);
    return Model;
  });
  const imports = [
    CqrsModule.forRoot(),
    TypeOrmModule.forRoot({ type: 'postgres', url: cluster.nodes.database.url }),
    MetadataClientModule.forRoot({ servers: cluster.nodes.broker.url, namespace: 'prod' }),
    MetadataReadModelModule.forRoot({ backoff: { baseMs: 5, capMs: 500 } }),
    MetadataReadModelModule.forFeature(models),
  ];
  const logger = { log() {}, warn() {}, error: (text) => errors.push(text) };
  const module = { module: class Application {}, imports, providers: models };
  const nest = await NestFactory.createApplicationContext(module, { logger, abortOnError: false });
  const handles = models.map((model) => nest.get(getReadModelToken(model)));
  applications.push({ nest, handles });
  for (const handle of handles) await handle.ready();
}

async function place(tenantId) {
  const cell = (cells.get(tenantId) ?? 0) + 1;
  const { position } = await client.command('PlaceTenant', { tenantId, cell: String(cell) });
  cells.set(tenantId, cell);
  return position;
}

async function write() {
  for (let round = 0; isWriting; round += 1) {
    await place(`tenant-${round % 16}`);
    await pause(pauseMs);
    await pace.next();
  }
}

async function readRows(needs) {
  const rows = await cluster.sql(`SELECT id, count FROM ${needs}_v1.tally`);
  return new Map(rows.map(({ id, count }) => [id, count]));
}

/** The row of a tenant that is placed only once keeps its transaction id, unless the model writes it again. */
const readUntouchedRows = () =>
  Promise.all(
    NEEDS.map((needs) =>
      cluster.sql(`SELECT tableoid, xmin::text FROM ${needs}_v1.tally WHERE id = 'untouched'`),
    ),
  );

async function countJobs(needs) {
  const [row] = await cluster.sql(`SELECT state FROM ${needs}_v1.metad_state WHERE name = 'model'`);
  return JSON.parse(row.state).outcomes.length;
}

async function expectModelsToFollow() {
  const position = await place('awaited');
  for (const handle of applications.flatMap(({ handles }) => handles))
    await handle.waitFor(position, { timeoutMs: patienceMs });
  for (const needs of NEEDS)
    expect((await readRows(needs)).get('awaited')).toBe(cells.get('awaited'));
}

async function rollForwardAndBack(release) {
  for (const { node, build } of rollingRestarts(release)) {
    await cluster.nodes.stop(node);
    await pace.slowlyDuring(cluster.nodes.launch(node, { program: build.node }).ready());
    await expectModelsToFollow();
  }
  await cluster.raiseLevel();
  await expectModelsToFollow();
  await startApplication(currentBuild);
  await expectModelsToFollow();
  await applications.shift().nest.close();
}

/** An application of a release before the newest runs neither on current nodes nor beside a current one. */
async function stopAllAndStart() {
  await applications.shift().nest.close();
  await cluster.nodes.stop(...members);
  await pace.slowlyDuring(cluster.start(currentBuild));
  await cluster.raiseLevel();
  await startApplication(currentBuild);
}

function testUpgradeFrom(earlier, upgrade) {
  let release;

  beforeAll(async () => {
    [cells, applications, errors, isWriting] = [new Map(), [], [], true];
    release = await buildRelease(earlier.commit);
    cluster = await Cluster.open();
    await cluster.start(release);
    client = await cluster.connect(await buildRelease(bridgingReleaseOf(earlier).commit));
    await place('untouched');
    await startApplication(release);
  }, buildTimeoutMs);

  afterAll(async () => {
    isWriting = false;
    for (const { nest } of applications) await nest.close();
    await cluster?.close();
  });

  it('lets the read models continue without a rebuild', async () => {
    load = write();
    await expectModelsToFollow();
    const untouched = await readUntouchedRows();
    expect(untouched.flat()).toHaveLength(NEEDS.length);

    await upgrade(release);
    await expectModelsToFollow();

    isWriting = false;
    await load;
    for (const handle of applications[0].handles) {
      await eventually('the model has caught up', async () => (await handle.status()).lag === 0);
      expect(await handle.status()).toMatchObject({ state: 'following', progress: null });
    }
    for (const needs of NEEDS) {
      await eventually('the model has counted each placement once', async () => {
        expect(await readRows(needs)).toEqual(cells);
        return true;
      });
    }
    expect(await readUntouchedRows()).toEqual(untouched);
    for (const handle of applications[0].handles)
      expect(await handle.verify()).toMatchObject({ differingRows: 0, notCompared: null });
    // Each model has run only its first build and the verification.
    expect(await Promise.all(NEEDS.map(countJobs))).toEqual([2, 2]);
    expect(errors).toEqual([]);
  });
}

const missingServers = missingNatsServer() ?? missingPostgres();

for (const [earlier, way, upgrade] of [
  [newestRelease, 'a rolling upgrade', rollForwardAndBack],
  ...raisedReleasesWith(LEVEL_OF.replayWatches).map((one) => [one, 'a raise', stopAllAndStart]),
]) {
  const { name, commit } = earlier;
  describeWith(missingHistory(commit) ?? missingServers, `${way} from release ${name}`, () =>
    testUpgradeFrom(earlier, upgrade),
  );
}
