// Runs a Nest application with the generated files of test/types/generated on a real node.
import 'reflect-metadata';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { CommandBus, EventsHandler, ofType, Saga } from '@nestjs/cqrs';
import { ClientNats, EventPattern, Payload, Transport } from '@nestjs/microservices';
import { filter, lastValueFrom, map } from 'rxjs';
import { Column, Entity, PrimaryColumn } from 'typeorm';
import {
  EventSubscriptions,
  MemoryCheckpointStore,
  MetadataCqrsModule,
  MetadataEventsModule,
} from '@metad/client/cqrs';
import { MetadEventDeserializer } from '@metad/client/nest';
import { ReadModel } from '@metad/client/read-model';
import { TestCluster, type SharedCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { repository } from '../../fixtures/packages.js';
import { MoorShip, MoveShip, PatchBerth, ShipMoved } from '../../types/generated/metad-cqrs.js';
import { kinds } from '../../types/generated/metad-kinds.js';
import { useModelRig } from './read-model/model-rig.js';

const folder = join(repository, 'test/types/generated');
const rig = useModelRig({ kinds });
let cluster: SharedCluster;

beforeAll(async () => {
  cluster = await TestCluster.shared();
  const applied = await cluster.metactl(['kind', 'apply', '-f', join(folder, 'kinds.yaml')]);
  expect(applied).toMatchObject({ code: 0 });
  await cluster.settled();
});
afterAll(() => cluster.close());

it.each([
  ['metad-kinds.ts', []],
  ['metad-cqrs.ts', ['--cqrs']],
])('generates %s from the applied kinds', async (file, flags) => {
  const { out } = await cluster.metactl(['kind', 'types', 'berth', 'crane', ...flags]);
  expect(out).toBe(readFileSync(join(folder, file), 'utf8'));
});

@Entity()
class Route {
  @PrimaryColumn('text') ship: string;
  @Column('text') moves: string;
}

@ReadModel({ name: 'routes', version: 1, entities: [Route], needs: 'history' })
@EventsHandler(ShipMoved)
class Routes {
  async handle({ input, before }: ShipMoved, tables) {
    const { ship, dock } = before.data;
    const { moves = '' } = (await tables.get(Route, { ship })) ?? {};
    tables.put(Route, { ship, moves: `${moves}${dock}>${input.to} ` });
  }

  onErased() {}
}

const [announced, published] = [[], []];

@EventsHandler(ShipMoved)
class Announce {
  handle({ command, record }: ShipMoved) {
    announced.push(`${command} ${record.data.dock}`);
  }
}

class Repairs {
  @Saga() afterTowing = (events) =>
    events.pipe(
      ofType(ShipMoved),
      filter(({ command }) => command === 'TowShip'),
      map(({ record }) => new MoveShip({ ship: record.id, to: 'yard' })),
    );
}

async function listenToFeed() {
  const { namespace, broker } = cluster;
  @Controller()
  class Feed {
    @EventPattern(`${broker.prefix}.evt.${namespace}.berth.>`)
    onEvent(@Payload() change) {
      if (ShipMoved.matches(change)) published.push(change.intent.input.to);
    }
  }
  @Module({ controllers: [Feed] })
  class Service {}
  const service = await NestFactory.createMicroservice(Service, {
    transport: Transport.NATS,
    options: { servers: [broker.url], deserializer: new MetadEventDeserializer() },
    logger: false,
  });
  await service.listen();
  await service.unwrap().flush();
  return service;
}

it('delivers declared events to a handler, a saga, the feed and a model that is rebuilt', async () => {
  const { namespace, broker } = cluster;
  const routes = await rig.start(Routes, {
    namespace,
    connection: { servers: broker.url, subjectPrefix: broker.prefix },
    imports: [
      MetadataCqrsModule.forRoot({ kinds }),
      MetadataEventsModule.forRoot({ name: 'ships', checkpoints: new MemoryCheckpointStore() }),
    ],
    providers: [Routes, Announce, Repairs],
  });
  const [bus, subscriptions] = [CommandBus, EventSubscriptions].map((one) => routes.app.get(one));
  await eventually('it follows', async () => (await subscriptions.status('ships')).lag === 0);
  const [feed, proxy] = [await listenToFeed(), new ClientNats({ servers: [broker.url] })];
  const ship = 'ada';
  const meta = { correlationId: 'voyage-1', causationId: 'order-7' };
  const commands = [
    new MoorShip({ ship, at: 'd1' }),
    new MoveShip({ ship, to: 'd2' }, { meta }),
    new PatchBerth({ ship, note: 'painted' }),
  ];
  try {
    for (const command of commands) await bus.execute(command);
    const tow = { commandId: crypto.randomUUID(), data: { ship, to: 'd3', damage: 'a leak' } };
    await lastValueFrom(proxy.send(`${broker.prefix}.cmd.${namespace}.TowShip`, tow));
    await eventually('all have the moves', () => announced.length > 2 && published.length > 2);
  } finally {
    await Promise.all([feed.close(), proxy.close()]);
  }
  expect(announced).toEqual(['MoveShip d2', 'TowShip d3', 'MoveShip yard']);
  expect(published).toEqual(['d2', 'd3', 'yard']);

  const expected = [{ ship, moves: 'd1>d2 d2>d3 d3>yard ' }];
  await routes.waitFor((await bus.execute(new PatchBerth({ ship, note: 'repaired' }))).position);
  expect(await routes.repository(Route).find()).toEqual(expected);
  await rig.sql('DELETE FROM routes_v1.route');
  await routes.rebuild();
  expect([await routes.repository(Route).find(), rig.errors]).toEqual([expected, []]);

  for (const { constructor, data, options } of commands)
    await rig.client.command(constructor.name, data, options);
  await cluster.settled();
  const [real, double] = await Promise.all(
    [cluster.client, rig.client].map(async (client) => {
      const { items } = await client.query('GetHistory', { kind: 'berth', id: ship }, { limit: 3 });
      return items.map((item) => [item.intent, item.cause, item.correlationId, item.causationId]);
    }),
  );
  expect(real[1].slice(2)).toEqual(Object.values(meta));
  expect(double).toEqual(real);
});
