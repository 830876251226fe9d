import 'reflect-metadata';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { CommandBus, CqrsModule, ofType, QueryBus, Saga } from '@nestjs/cqrs';
import { mergeMap } from 'rxjs';
import { eventually } from '../../../../test/fixtures/eventually.js';
import { MetadataClientModule } from '../nest/index.js';
import { MemoryMetad } from '../testing/index.js';
import {
  AssignResource,
  EventSubscriptions,
  ListResources,
  MemoryCheckpointStore,
  MetadataCqrsModule,
  MetadataEventsModule,
  ResourceAssigned,
  Transaction,
} from './index.js';

let memory, app, warnings;
const resource = (tenantId, resourceId = 'r') => ({ tenantId, resourceId, node: 'n1' });

beforeEach(() => void ([memory, warnings] = [new MemoryMetad({ gathered: 'none' }), []]));
afterEach(async () => {
  await app.close();
  await memory.close();
});

/** Starts an application whose saga copies each resource of the tenant `source`. */
async function start(optionsOf = (_change) => ({})) {
  class Sagas {
    @Saga() saga = (events) =>
      events.pipe(
        ofType(ResourceAssigned),
        mergeMap(({ change }) => (change.id.startsWith('source/') ? [change] : [])),
        mergeMap(async (change: any) => {
          await new Promise((resolve) => setImmediate(resolve));
          return new AssignResource(resource('copy', change.namespace), optionsOf(change));
        }),
      );
  }
  const onWarning = ({ code, message }) => warnings.push(`${code} ${message}`);
  const checkpoints = new MemoryCheckpointStore();
  @Module({
    imports: [
      CqrsModule.forRoot?.() ?? CqrsModule,
      MetadataClientModule.forRoot({ namespace: 'fleet', ...memory.wire, onWarning }),
      MetadataCqrsModule.forRoot(),
      MetadataEventsModule.forRoot({ name: 'a', namespace: '_all', checkpoints }),
    ],
    providers: [Sagas],
  })
  class Application {}
  app = await NestFactory.createApplicationContext(Application, { logger: false });
  const isCurrent = async () => (await app.get(EventSubscriptions).status('a')).lag === 0;
  await eventually('the subscription follows', isCurrent);
}

async function triggerSaga(namespace, expectedIn) {
  await app.get(CommandBus).execute(new AssignResource(resource('source'), { namespace }));
  const query = new ListResources({}, { namespace: expectedIn });
  await eventually("the saga's command", async () => {
    const { items } = await app.get(QueryBus).execute(query);
    return items.some(({ id }) => id === `copy/${namespace}`);
  });
}

it("sends a saga's command home, and warns once if its event came from elsewhere", async () => {
  await start();
  await triggerSaga('fleet', 'fleet');
  expect(warnings).toEqual([]);
  for (const customer of ['acme', 'bolt']) await triggerSaga(customer, 'fleet');
  expect(warnings).toEqual([expect.stringMatching(/^IMPLICIT_NAMESPACE AssignResource .* saga/)]);
});

it('does not warn of a command that names its namespace, or that no saga has sent', async () => {
  await start(({ namespace }) => ({ namespace }));
  await triggerSaga('acme', 'acme');
  await app.get(CommandBus).execute(new AssignResource(resource('other')));
  expect(warnings).toEqual([]);
});

it('refuses an invalid option namespace, and warns of an undefined one', async () => {
  await start();
  const steps = [{ command: 'AssignResource', data: resource('t') }];
  const send = (namespace) => [
    app.get(CommandBus).execute(new AssignResource(resource('u'), { namespace })),
    app.get(CommandBus).execute(new Transaction(steps, { namespace })),
    app.get(QueryBus).execute(new ListResources({}, { namespace })),
  ];
  const codes = await Promise.all(send('*').map((sent) => sent.catch(({ code }) => code)));
  expect(codes).toEqual(Array(3).fill('INVALID_ARGUMENT'));
  await Promise.all(send(undefined));
  expect(warnings).toEqual(Array(3).fill(expect.stringContaining('namespace is undefined')));
});
