// An HTTP application with a read model, for signal.long.spec.ts. Its first build lasts until the shutdown has begun.
import 'reflect-metadata';
import { Controller, Get, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventsHandler } from '@nestjs/cqrs';
import { TypeOrmModule } from '@nestjs/typeorm';
import { EntitySchema } from 'typeorm';
import { ResourceAssigned } from '@metad/client/cqrs';
import { MetadataClientModule } from '@metad/client/nest';
import { getReadModelToken, MetadataReadModelModule, ReadModel } from '@metad/client/read-model';
import { MemoryMetad } from '@metad/client/testing';

const [url, order, schemaPrefix] = process.argv.slice(2);
const memory = new MemoryMetad({ gathered: 'prod' });
const client = await memory.client('prod');
const assign = (id) =>
  client.command('AssignResource', { tenantId: id, resourceId: id, node: 'n' });
let beginShutdown;
const shutdown = new Promise((resolve) => (beginShutdown = resolve));

const Row = new EntitySchema({ name: 'row', columns: { id: { type: 'text', primary: true } } });

class Rows {
  async handle({ change }, tables) {
    await shutdown;
    tables.put(Row, { id: change.id });
  }

  onErased() {}
}
EventsHandler(ResourceAssigned)(Rows);
ReadModel({ name: 'rows', version: 1, entities: [Row], needs: 'history' })(Rows);

class Routes {
  async ready() {
    console.log('request');
    await rows.ready();
    return rows.repository(Row).countBy({ id: 'a/a' });
  }

  async write() {
    console.log('request');
    await shutdown;
    await rows.waitFor((await assign('b')).position);
    return rows.repository(Row).countBy({ id: 'b/b' });
  }
}
for (const name of ['ready', 'write'])
  Get(name)(Routes.prototype, name, Object.getOwnPropertyDescriptor(Routes.prototype, name));
Controller()(Routes);

const connections = [
  TypeOrmModule.forRoot({ type: 'postgres', url }),
  MetadataClientModule.forRoot({ namespace: 'prod', ...memory.wire }),
];
const models = [
  MetadataReadModelModule.forRoot({ schemaPrefix }),
  MetadataReadModelModule.forFeature([Rows]),
];
class Application {
  beforeApplicationShutdown() {
    beginShutdown();
  }
}
Module({
  imports: order === 'before' ? [...models, ...connections] : [...connections, ...models],
  controllers: [Routes],
  providers: [Rows],
})(Application);

await assign('a');
const app = await NestFactory.create(Application, { logger: ['warn', 'error'] });
const rows = app.get(getReadModelToken(Rows));
await app.enableShutdownHooks().listen(0, '127.0.0.1');
console.log(await app.getUrl());
