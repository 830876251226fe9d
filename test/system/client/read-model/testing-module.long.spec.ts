// Tests of an unchanged application beside that application in service, which runs on a real node.
import { inspect } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Inject, Module } from '@nestjs/common';
import { CqrsModule, EventsHandler } from '@nestjs/cqrs';
import { Test } from '@nestjs/testing';
import { TypeOrmModule } from '@nestjs/typeorm';
import { DataSource, EntitySchema } from 'typeorm';
import { EventSubscriptions, MetadataEventsModule, ResourceAssigned } from '@metad/client/cqrs';
import { METADATA_CLIENT, MetadataClientModule } from '@metad/client/nest';
import { getReadModelToken, MetadataReadModelModule } from '@metad/client/read-model';
import { connectTestingModule, MemoryMetad } from '@metad/client/testing';
import {
  EventCheckpoint,
  repositoryInCheckpointTransaction,
  TenantView,
  TypeOrmCheckpointStore,
} from '@metad/client/typeorm';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../../fixtures/eventually.js';
import { OwnPglite } from '../../../fixtures/own-pglite.js';
import { execute, openTestDatabase } from '../../../fixtures/test-database.js';
import { recordsModel, rowsOf } from './model-rig.js';

const Current = recordsModel();
const Note = new EntitySchema({ name: 'note', columns: { id: { type: 'text', primary: true } } });
let cluster: TestCluster;

beforeAll(async () => void (cluster = await TestCluster.start({ database: true })));
afterAll(() => cluster.close());

/** Fails once after each write, so that only a transaction keeps the retry from inserting a duplicate. */
@EventsHandler(ResourceAssigned)
class NoteTaker {
  private readonly seen = new Set<string>();

  constructor(@Inject(DataSource) private readonly dataSource: DataSource) {}

  async handle({ change: { id } }) {
    await repositoryInCheckpointTransaction(this.dataSource.getRepository(Note)).insert({ id });
    if (this.seen.size < this.seen.add(id).size) throw new Error('the first attempt fails');
  }
}

function builderOf(url: string, options = {}) {
  const { url: servers, prefix: subjectPrefix } = cluster.broker;
  @Module({
    imports: [
      CqrsModule.forRoot?.() ?? CqrsModule,
      TypeOrmModule.forRoot({ type: 'postgres', url, entities: [EventCheckpoint, Note] }),
      MetadataClientModule.forRoot({ namespace, servers, subjectPrefix }),
      MetadataReadModelModule.forRoot(options),
      MetadataReadModelModule.forFeature([Current]),
      MetadataEventsModule.forRootAsync({
        inject: [DataSource],
        useFactory: (source: DataSource) => ({
          name: 'notes',
          from: 'start',
          checkpoints: new TypeOrmCheckpointStore(source),
        }),
      }),
    ],
    providers: [Current, NoteTaker],
  })
  class AppModule {}
  return Test.createTestingModule({ imports: [AppModule] }).setLogger({
    log() {},
    warn() {},
    error() {},
  });
}

async function start(builder) {
  const app = await builder.compile();
  try {
    await app.init();
  } catch (error) {
    await app.close().catch(() => undefined);
    throw error;
  }
  const model = app.get(getReadModelToken(Current));
  await model.ready();
  const assign = async (id: string) => {
    const data = { tenantId: id, resourceId: id, node: '1' };
    await model.waitFor((await app.get(METADATA_CLIENT).command('AssignResource', data)).position);
  };
  return { app, model, assign };
}

let namespace: string;

describe.each([
  ['the test database', 'first', openTestDatabase],
  ['PGlite', 'second', () => OwnPglite.start()],
])('on %s', (_, name, openDatabase) => {
  let database, service;
  const sql = (text: string) => execute(database.url, text);
  const schemas = async () =>
    (await sql(`SELECT nspname FROM pg_namespace WHERE nspname ~ 'current_v1$' ORDER BY 1`)).map(
      ({ nspname }) => nspname,
    );
  const untilNotes = (count: number) =>
    eventually(`${count} notes`, async () => (await sql('SELECT FROM note')).length === count);

  beforeAll(async () => {
    namespace = name;
    database = await openDatabase();
    await sql(`CREATE TABLE metad_checkpoint (name text PRIMARY KEY, position text NOT NULL);
      CREATE TABLE note (id text PRIMARY KEY)`);
    service = await start(builderOf(database.url, { recreateTables: true }));
    await service.assign('real');
    await untilNotes(1);
  });
  afterAll(async () => {
    await service?.app.close();
    await database.close();
  });

  it('connectTestingModule runs two tests beside the service, and drops their schemas', async () => {
    const readIncarnations = async () =>
      (await sql('SELECT position FROM metad_checkpoint')).map((row) => row.position.split('.')[1]);
    const before = await readIncarnations();
    const memories = [new MemoryMetad({ gathered: 'none' }), new MemoryMetad({ gathered: 'none' })];
    const tests = await Promise.all(
      memories.map((memory) => start(connectTestingModule(builderOf(database.url), memory, name))),
    );
    try {
      await Promise.all(tests.map(({ assign }, at) => assign(`test${at}`)));
      await service.assign('later');
      await untilNotes(4);
      expect(await Promise.all([service, ...tests].map(({ model }) => rowsOf(model)))).toEqual([
        ['later@1*1', 'real@1*1'],
        ['test0@1*1'],
        ['test1@1*1'],
      ]);
      const own = expect.stringMatching(/^test_[0-9a-f]{8}_current_v1$/);
      expect(await schemas()).toEqual(['current_v1', own, own]);
    } finally {
      // One test closes its cluster first, and the other its application.
      await memories[0].close();
      await Promise.all(tests.map(({ app }) => app.close()));
      await memories[1].close();
    }
    expect([await schemas(), await readIncarnations()]).toEqual([['current_v1'], before]);
  });

  it("the application's handles do not show the database's URL", () => {
    const store = new TypeOrmCheckpointStore(service.app.get(DataSource));
    const handles = [service.model, service.app.get(EventSubscriptions), store];
    const text = inspect(handles, { depth: null }) + JSON.stringify(handles);
    expect(text.includes(database.url)).toBe(false);
  });

  it("a model on MemoryMetad refuses the service's schema, also if no instance runs", async () => {
    const rows = await sql('SELECT * FROM current_v1.assignment ORDER BY id');
    const memory = new MemoryMetad({ gathered: 'none' });
    const expectRefusal = async (options) => {
      const builder = builderOf(database.url, options);
      builder.overrideProvider(METADATA_CLIENT).useValue(await memory.client(name));
      const app = await builder.compile();
      await expect(app.get(getReadModelToken(Current)).ready()).rejects.toThrow(
        /current_v1 belongs to a real cluster.*connectTestingModule/,
      );
      await app.close();
    };
    await expectRefusal({});
    await service.app.close();
    service = null;
    // Only the positions now mark the schema, as in one that release 0.9 has made.
    expect(await sql('SELECT FROM current_v1.metad_state')).toHaveLength(3);
    await expectRefusal({});
    await expectRefusal({ recreateTables: true });
    await memory.close();
    expect(await sql('SELECT * FROM current_v1.assignment ORDER BY id')).toEqual(rows);
  });
});

it("connectTestingModule refuses queries of a running cluster's views", async () => {
  const { url } = cluster.database;
  await cluster.client.command('PlaceTenant', { tenantId: 'real', cell: 'a' });
  await cluster.settled();
  await execute(
    url,
    `CREATE VIEW public.cells AS SELECT cell FROM metad.tenant;
     CREATE TABLE public.own (tenant text, cells text)`,
  );
  const imports = [
    TypeOrmModule.forRoot({ type: 'postgres', url, entities: [TenantView] }),
    MetadataClientModule.forRoot({ namespace: 'prod' }),
  ];
  const memory = new MemoryMetad();
  const builder = connectTestingModule(Test.createTestingModule({ imports }), memory, 'prod');
  const module = await builder.compile();
  try {
    const source = module.get(DataSource);
    for (const read of [
      () => source.getRepository(TenantView).count(),
      () => source.transaction((manager) => manager.query(`SELECT * FROM metad.tenant`)),
      () => source.query(`SELECT metad.wait_for('')`),
      () => source.query('SELECT * FROM cells'),
    ])
      await expect(read()).rejects.toThrow("not those of this test's MemoryMetad");
    expect(await source.query(`SELECT tenant, cells, 'metad.tenant' FROM own`)).toEqual([]);
  } finally {
    await module.close();
    await memory.close();
  }
});

it('connectTestingModule names what it needs instead of a compiled module', () => {
  expect(() => connectTestingModule({} as never, null, 'prod')).toThrow('Test.createTestingModule');
});
