import 'reflect-metadata';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  CommandBus,
  CqrsModule,
  ofType,
  QueryBus,
  Saga,
  UnhandledExceptionBus,
} from '@nestjs/cqrs';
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

let memory, app, failures;
const resource = (tenantId, resourceId = 'r') => ({ tenantId, resourceId, node: 'n1' });

beforeEach(() => void ([memory, failures] = [new MemoryMetad({ gathered: 'none' }), []]));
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
  const checkpoints = new MemoryCheckpointStore();
  @Module({
    imports: [
      CqrsModule.forRoot?.() ?? CqrsModule,
      MetadataClientModule.forRoot({ namespace: 'fleet', ...memory.wire }),
      MetadataCqrsModule.forRoot(),
      MetadataEventsModule.forRoot({ name: 'a', namespace: '_all', checkpoints }),
    ],
    providers: [Sagas],
  })
  class Application {}
  app = await NestFactory.createApplicationContext(Application, { logger: false });
  app.get(UnhandledExceptionBus).subscribe(({ exception }) => failures.push(exception));
  const isCurrent = async () => (await app.get(EventSubscriptions).status('a')).lag === 0;
  await eventually('the subscription follows', isCurrent);
}

const assignSource = (namespace) =>
  app.get(CommandBus).execute(new AssignResource(resource('source'), { namespace }));

async function idsIn(namespace) {
  const { items } = await app.get(QueryBus).execute(new ListResources({}, { namespace }));
  return items.map(({ id }) => id);
}

async function triggerSaga(namespace) {
  await assignSource(namespace);
  await eventually("the saga's command", async () =>
    (await idsIn(namespace)).includes(`copy/${namespace}`),
  );
}

it("sends a saga's command home only if its event came from there", async () => {
  await start();
  await assignSource('acme');
  await eventually('the command fails', () => failures.length > 0);
  await triggerSaga('fleet');
  expect(failures).toMatchObject([
    { code: 'INVALID_ARGUMENT', message: expect.stringMatching(/AssignResource .* saga/) },
  ]);
  expect(await idsIn('fleet')).toEqual(['copy/fleet', 'source/r']);
});

it('accepts a command that names its namespace, or that no saga has sent', async () => {
  await start(({ namespace }) => ({ namespace }));
  await triggerSaga('acme');
  await app.get(CommandBus).execute(new AssignResource(resource('other')));
  expect([await idsIn('fleet'), failures]).toEqual([['other/r'], []]);
});

it.each([
  ['*', 'namespace'],
  [undefined, 'is undefined'],
])('refuses the namespace %s', async (namespace, text) => {
  await start();
  const steps = [{ command: 'AssignResource', data: resource('t') }];
  for (const [bus, request] of [
    [CommandBus, new AssignResource(resource('u'), { namespace })],
    [CommandBus, new Transaction(steps, { namespace })],
    [QueryBus, new ListResources({}, { namespace })],
  ]) {
    await expect(app.get(bus).execute(request)).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining(text),
    });
  }
  expect(await idsIn('fleet')).toEqual([]);
});
