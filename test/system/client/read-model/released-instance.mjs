// Runs `historyModel()` of model-rig.ts with the client and the libraries of another build.
// Usage: node released-instance.mjs <root of the build>, with NATS_URL, PREFIX and DATABASE_URL.
// With OVER, it runs `usageModel()` of usage-model.ts instead, and reports whether its tables contain POSITION.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const root = process.argv[2];
const { resolve } = createRequire(join(root, 'package.json'));
const load = (name) => import(pathToFileURL(resolve(name)).href);
const loadClient = (folder) => load(`./dist/libs/client/src/${folder}/index.js`);

await load('reflect-metadata');
const { Module } = await load('@nestjs/common');
const { NestFactory } = await load('@nestjs/core');
const { CqrsModule, EventsHandler } = await load('@nestjs/cqrs');
const { TypeOrmModule } = await load('@nestjs/typeorm');
const { Column, Entity, Index, PrimaryColumn } = await load('typeorm');
const { ResourceAssigned } = await loadClient('cqrs');
const { MetadataClientModule } = await loadClient('nest');
const { getReadModelToken, MetadataReadModelModule, ReadModel } = await loadClient('read-model');

class Assignment {}
PrimaryColumn('text')(Assignment.prototype, 'id');
Column('varchar', { length: 8 })(Assignment.prototype, 'node');
Index()(Assignment.prototype, 'node');
Column('integer')(Assignment.prototype, 'count');
Entity()(Assignment);

class Moves {
  async handle({ change: { id }, data }, tables) {
    const count = ((await tables.get(Assignment, { id }))?.count ?? 0) + 1;
    tables.put(Assignment, { id, node: data.node, count });
  }

  onErased({ id }, tables) {
    tables.delete(Assignment, { id });
  }

  onBase({ id, data }, _horizon, tables) {
    tables.put(Assignment, { id, node: data.node, count: 0 });
  }
}
EventsHandler(ResourceAssigned)(Moves);
ReadModel({ name: 'moves', version: 1, entities: [Assignment], needs: 'history' })(Moves);

class Usage {}
for (const key of ['namespace', 'id']) PrimaryColumn('text')(Usage.prototype, key);
Column('varchar', { length: 8 })(Usage.prototype, 'node');
Column('text')(Usage.prototype, 'trail');
Entity()(Usage);

class Total {}
PrimaryColumn('text')(Total.prototype, 'name');
Column('integer')(Total.prototype, 'count');
Entity()(Total);

class CountUsage {
  async handle({ change: { namespace, id }, data: { node } }, tables) {
    if (node === 'bad') throw new Error(`cannot bill ${id}`);
    const before = await tables.get(Usage, { namespace, id });
    tables.put(Usage, { namespace, id, node, trail: before ? `${before.trail} ${node}` : node });
  }

  onErased() {}

  onNamespaceErased() {}
}
const { OVER: over, POSITION: position } = process.env;
EventsHandler(ResourceAssigned)(CountUsage);
ReadModel({ name: 'usage', version: 1, entities: [Usage, Total], needs: 'history', over })(
  CountUsage,
);

const Model = over ? CountUsage : Moves;
const { NATS_URL: servers, PREFIX: subjectPrefix, DATABASE_URL: url } = process.env;
class Application {}
Module({
  imports: [
    CqrsModule.forRoot(),
    TypeOrmModule.forRoot({ type: 'postgres', url }),
    MetadataClientModule.forRoot({ namespace: 'prod', servers, subjectPrefix }),
    MetadataReadModelModule.forRoot({ backoff: { baseMs: 5, capMs: 500 } }),
    MetadataReadModelModule.forFeature([Model]),
  ],
  providers: [Model],
})(Application);

const app = await NestFactory.createApplicationContext(Application, { logger: ['warn', 'error'] });
const handle = app.get(getReadModelToken(Model));
if (position) {
  await handle.waitFor(position, { timeoutMs: 2_000 }).then(
    () => console.log('waitFor: contained'),
    ({ code }) => console.log(`waitFor: ${code}`),
  );
}
await handle.ready();
console.log('ready');
