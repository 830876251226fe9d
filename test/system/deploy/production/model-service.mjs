// A service with two read models. The argument is the version of `billing`.
import 'reflect-metadata';
import * as events from '@metad/client/cqrs';
import { MetadataClientModule } from '@metad/client/nest';
import { getReadModelToken, MetadataReadModelModule, ReadModel } from '@metad/client/read-model';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventsHandler } from '@nestjs/cqrs';
import { DataSource, EntitySchema } from 'typeorm';

const id = { type: 'text', primary: true };
const Place = new EntitySchema({
  name: 'place',
  columns: { id, node: { type: 'varchar', length: 8 } },
});
const Bill = new EntitySchema({ name: 'bill', columns: { id, moves: { type: 'integer' } } });

class Search {
  handle({ change: { id, record } }, tables) {
    if (record === null) tables.delete(Place, { id });
    else tables.put(Place, { id, node: record.data.node });
  }
}
ReadModel({ name: 'search', version: 1, entities: [Place], needs: 'records' })(Search);

class Billing {
  async handle({ change: { id } }, tables) {
    tables.put(Bill, { id, moves: ((await tables.get(Bill, { id }))?.moves ?? 0) + 1 });
  }

  onErased({ id }, tables) {
    tables.delete(Bill, { id });
  }
}
const version = Number(process.argv[2]);
ReadModel({ name: 'billing', version, entities: [Bill], needs: 'history' })(Billing);

const models = [Search, Billing];
EventsHandler(
  ...[
    events.ResourceAssigned,
    events.ResourceReleased,
    events.OwnershipClaimed,
    events.OwnershipRenewed,
  ],
  ...[events.OwnershipTransferred, events.OwnershipReleased, events.OwnershipExpired],
)(Search);
EventsHandler(events.ResourceAssigned)(Billing);

const dataSource = new DataSource({ type: 'postgres', url: process.env.DATABASE_URL });
class Service {
  onApplicationShutdown() {
    return dataSource.destroy();
  }
}
Module({
  imports: [
    MetadataClientModule.forRoot({ servers: process.env.NATS_URL, namespace: 'prod' }),
    MetadataReadModelModule.forRoot({ dataSource: await dataSource.initialize() }),
    MetadataReadModelModule.forFeature(models),
  ],
  providers: models,
})(Service);

const app = (await NestFactory.createApplicationContext(Service)).enableShutdownHooks();
await Promise.all(models.map((model) => app.get(getReadModelToken(model)).ready()));
console.log('the models are ready');
