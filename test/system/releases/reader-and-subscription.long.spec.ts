// Rolls three nodes of the newest release forward, back and forward, and raises the feature level. Meanwhile an
// application of the release and a current one each write, keep a named cache and run a subscription.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { eventually, patienceMs, pause } from '../../fixtures/eventually.js';
import { LoadPace } from '../../fixtures/load-pace.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
} from '../../fixtures/releases.js';
import { Cluster, rollingRestarts } from './cluster.js';

const disks = 100;
const diskKind = (...computed) => ({
  kind: 'disk',
  about: 'A disk',
  key: ['rack', 'slot'],
  fields: {
    gb: { type: 'integer' },
    ...Object.fromEntries(computed.map((name) => [name, { type: 'integer', from: 'self.gb * 2' }])),
  },
});
const pauseMs = 50;
const pace = new LoadPace();
/** The last acknowledged cell of each tenant. A tenant's cells count up from 1. */
let cells;
let release, cluster, applications, load, isWriting;

/** Starts a Nest application with the packages of a build, which records the events that it gets. */
async function startApplication(build, name) {
  const importFile = (path) => import(pathToFileURL(path).href);
  const { resolve } = createRequire(join(build.root, 'package.json'));
  const importPackage = (specifier) => importFile(resolve(specifier));
  const importClient = (entry) => importFile(join(build.client, '..', entry, 'index.js'));
  const { NestFactory } = await importPackage('@nestjs/core');
  const { CqrsModule, EventsHandler } = await importPackage('@nestjs/cqrs');
  const { MetadataClientModule } = await importClient('nest');
  const { eventsOf, MemoryCheckpointStore, MetadataEventsModule, TenantPlaced } =
    await importClient('cqrs');
  const { DiskChanged } = eventsOf({ ...diskKind(), events: { DiskChanged: 'put' } });
  const [placed, diskStates] = [new Map(), []];
  class Recorder {
    handle(event) {
      const { tenantId, cell } = event.data;
      if (event instanceof DiskChanged) diskStates.push(event.data);
      else placed.set(tenantId, [...(placed.get(tenantId) ?? []), Number(cell)]);
    }
  }
  EventsHandler(TenantPlaced, DiskChanged)(Recorder);
  const checkpoints = new MemoryCheckpointStore();
  const imports = [
    CqrsModule.forRoot(),
    MetadataClientModule.forRoot({ servers: cluster.nodes.broker.url, namespace: 'prod' }),
    MetadataEventsModule.forRoot({ name, from: 'start', checkpoints }),
  ];
  const module = { module: class Application {}, imports, providers: [Recorder] };
  const nest = await NestFactory.createApplicationContext(module, { logger: false });
  const client = await cluster.connect(build);
  const cache = client.cache('tenant', { reader: name });
  await cache.ready();
  return { name, nest, client, cache, placed, diskStates };
}

async function place(client, tenantId) {
  const cell = (cells.get(tenantId) ?? 0) + 1;
  const reply = await client.command('PlaceTenant', { tenantId, cell: String(cell) });
  cells.set(tenantId, cell);
  return reply;
}

async function write({ client, name }) {
  for (let round = 0; isWriting; round += 1) {
    await place(client, `${name}-${round % 8}`);
    await pause(pauseMs);
    await pace.next();
  }
}

/** The caches have no bound on staleness, so a wait ends only when both have answered. */
async function expectWaitsToCoverBothCaches() {
  const names = applications.map(({ name }) => name);
  for (const { client } of applications) {
    const { position } = await place(client, 'awaited');
    const options = { position, expect: names, assumeBoundMs: 1_000, timeoutMs: patienceMs };
    await client.waitForReaders('tenant', options);
    for (const { cache } of applications)
      expect(cache.get('awaited').data.cell).toBe(String(cells.get('awaited')));
  }
}

async function changeDisks(...computed) {
  const written = diskKind(...computed);
  expect(await cluster.nodes.admin('_any', 'kind.apply', { written })).not.toHaveProperty('error');
  await eventually('the kind is ready', async () => {
    const { state, refused } = await cluster.nodes.admin('_any', 'kind.show', { kind: 'disk' });
    return state === 'ready' && refused === undefined;
  });
}

const { name: releaseName, commit } = newestRelease;
const missing = missingHistory(commit) ?? missingNatsServer() ?? missingPostgres();

describeWith(
  missing,
  `a rolling upgrade from release ${releaseName} with a named reader and a subscription`,
  () => {
    beforeAll(async () => {
      [cells, applications, isWriting] = [new Map(), [], true];
      release = await buildRelease(commit);
      cluster = await Cluster.open();
      await cluster.start(release);
      await changeDisks();
      applications.push(await startApplication(release, 'released'));
      applications.push(await startApplication(currentBuild, 'current'));
      const commands = Array.from({ length: disks }, (_, gb) => ({
        command: 'PutDisk',
        data: { rack: 'r', slot: `s${gb}`, gb },
      }));
      await applications[0].client.command('Batch', { commands });
    }, buildTimeoutMs);

    afterAll(async () => {
      isWriting = false;
      for (const { nest } of applications) await nest.close();
      await cluster?.close();
    });

    it('covers both caches with every wait, and changes a kind before and after the raise', async () => {
      load = Promise.all(applications.map(write));
      await expectWaitsToCoverBothCaches();
      for (const { node, build } of rollingRestarts(release)) {
        await cluster.nodes.stop(node);
        await pace.slowlyDuring(cluster.nodes.launch(node, { program: build.node }).ready());
        await expectWaitsToCoverBothCaches();
        if (node === 'n1' && build === release) await changeDisks('before');
      }
      await cluster.raiseLevel();
      await expectWaitsToCoverBothCaches();
      await changeDisks('before', 'after');
      isWriting = false;
      await load;
      await expectWaitsToCoverBothCaches();
      for (const { cache } of applications)
        for (const [tenantId, cell] of cells) expect(cache.get(tenantId).data.cell).toBe(`${cell}`);
    });

    it('has delivered each placement and each rewrite once, in order, to both subscriptions', async () => {
      const upTo = (last) => Array.from({ length: last }, (_, at) => at + 1);
      const expected = new Map([...cells].map(([tenantId, last]) => [tenantId, upTo(last)]));
      const countOf = (map) => [...map.values()].flat().length;
      for (const { placed, diskStates } of applications) {
        await eventually('the subscription has caught up', () => {
          expect([countOf(placed), diskStates.length]).toEqual([countOf(expected), 3 * disks]);
          return true;
        });
        expect(placed).toEqual(expected);
        for (let gb = 0; gb < disks; gb += 1) {
          const states = diskStates.filter((disk) => disk.gb === gb);
          expect(states.map(({ before, after }) => [before, after])).toEqual([
            [undefined, undefined],
            [2 * gb, undefined],
            [2 * gb, 2 * gb],
          ]);
        }
      }
    });

    it('leaves replicas and tables that pass their verifications', async () => {
      await cluster.nodes.settled();
      await eventually('the replicas are equal', () =>
        cluster.metactl(currentBuild, 'check digest'),
      );
      const verified = await cluster.tryMetactl(currentBuild, 'projection verify --all');
      expect(verified).toMatchObject({ code: 0 });
    });
  },
);
