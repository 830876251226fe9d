import 'reflect-metadata';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { CommandBus, CqrsModule, EventsHandler, ofType, Saga } from '@nestjs/cqrs';
import { ignoreElements, tap } from 'rxjs';
import { eventually } from '../../../../test/fixtures/eventually.js';
import * as generated from '../../../../test/types/generated/metad-cqrs.js';
import { kinds } from '../../../../test/types/generated/metad-kinds.js';
import { MetadataClientModule } from '../nest/index.js';
import { ReadModel } from '../read-model/index.js';
import { defineModel } from '../read-model/model-definition.js';
import { ModelCaller } from '../read-model/model-caller.js';
import { MemoryMetad } from '../testing/index.js';
import {
  EventSubscriptions,
  MemoryCheckpointStore,
  MetadataCqrsModule,
  MetadataEventsModule,
} from './index.js';

const { BerthChanged, BerthDeleted, PatchBerth, PutCrane, RetireCrane, CraneRetired } = generated;
const { MoorShip, MoveShip, TowShip, ScrapShip, ShipMoored, ShipMoved, ShipScrapped } = generated;
let [memory, app] = [] as any[];

beforeEach(() => void (memory = new MemoryMetad({ kinds, gathered: 'none' })));
afterEach(async () => {
  await app?.close();
  app = undefined;
  await memory.close();
});

const ship = 'ada';
const voyage = () => [
  new MoorShip({ ship, at: 'd1' }),
  new MoveShip({ ship, to: 'd2' }),
  new PatchBerth({ ship, note: 'painted' }),
  new TowShip({ ship, to: 'd3', damage: 'a leak' }),
  new ScrapShip({ ship }),
];

function handlerOf(...classes) {
  @EventsHandler(...classes)
  class Handler {
    static events = [];
    handle = (event) => void Handler.events.push(event);
  }
  return Handler;
}

function sagaOf(...classes) {
  class Sagas {
    static events = [];
    @Saga() saga = (events) =>
      events.pipe(
        ofType(...classes),
        tap((event) => Sagas.events.push(event)),
        ignoreElements(),
      );
  }
  return Sagas;
}

/** Sends the commands on the bus of an application with these providers, and waits for their events. */
async function run(providers, commands = voyage(), options = {}) {
  const checkpoints = new MemoryCheckpointStore();
  @Module({
    imports: [
      // Nest 10 has no `forRoot`.
      CqrsModule.forRoot?.() ?? CqrsModule,
      MetadataClientModule.forRoot({ namespace: 'prod', ...memory.wire }),
      MetadataCqrsModule.forRoot({ kinds }),
      MetadataEventsModule.forRoot({ name: 'a', checkpoints, ...options }),
    ],
    providers,
  })
  class Application {}
  app = await NestFactory.createApplicationContext(Application, { logger: false });
  const isCurrent = async () => (await app.get(EventSubscriptions).status('a')).lag === 0;
  await eventually('the subscription follows', isCurrent);
  for (const command of commands) await app.get(CommandBus).execute(command);
  await eventually('the events are handled', isCurrent);
}

const commandsOf = ({ events }) => events.map(({ command }) => command ?? 'standard');
const SELECTIONS = [
  [[ShipMoved], ['MoveShip', 'TowShip']],
  [
    [ShipMoored, ShipScrapped, ShipMoored],
    ['MoorShip', 'ScrapShip'],
  ],
  [[BerthChanged], ['MoorShip', 'MoveShip', 'standard', 'TowShip']],
  [
    [ShipMoved, BerthChanged, ShipScrapped],
    ['MoorShip', 'MoveShip', 'standard', 'TowShip', 'ScrapShip'],
  ],
  [[CraneRetired], []],
];

it.each([
  ['handlers', handlerOf, {}],
  ['handlers in batches', handlerOf, { batchSize: 10 }],
  ['sagas', sagaOf, {}],
])('gives each change once to %s that list either class or both', async (_, create, options) => {
  const providers = SELECTIONS.map(([classes]) => create(...classes));
  await run(providers, voyage(), options);
  expect(providers.map(commandsOf)).toEqual(SELECTIONS.map(([, commands]) => commands));
});

it('delivers the standard event, with the input and the records of the command', async () => {
  const handler = handlerOf(ShipMoored, ShipMoved, ShipScrapped);
  await run([handler]);
  const [moored, moved, , scrapped] = handler.events;
  const types = [BerthChanged, BerthDeleted, ShipMoored, ShipMoved, ShipScrapped];
  const matching = (event) => types.filter((type) => event instanceof type).map(({ name }) => name);
  expect([moored, moved, scrapped, null, { ...moved }].map(matching)).toEqual([
    ['BerthChanged', 'ShipMoored'],
    ['BerthChanged', 'ShipMoved'],
    ['BerthDeleted', 'ShipScrapped'],
    [],
    [],
  ]);
  const { input, before, record, change } = moved;
  expect([input, before.data.dock, record.data.dock]).toEqual([{ to: 'd2', tugs: 1 }, 'd1', 'd2']);
  expect([moored.before, scrapped.record]).toEqual([undefined, null]);
  expect(Object.keys(moved)).toEqual(['data', 'change', 'isReplay']);
  const ofOtherKind = { ...change, kind: 'crane' };
  expect([change, moored.change, ofOtherKind].map(ShipMoved.matches)).toEqual([true, false, false]);
});

it('delivers a deletion with finalizers as the change that begins it', async () => {
  const handler = handlerOf(CraneRetired);
  const crane = 'c1';
  const finalize = new generated.FinalizeCrane({ crane, finalizer: 'dismantle' });
  await run(
    [handler],
    [new PutCrane({ crane }), new RetireCrane({ crane, why: 'rust' }), finalize],
  );
  expect(handler.events.map(({ change, input }) => [change.type, input])).toEqual([
    ['CraneChanged', { why: 'rust' }],
  ]);
});

it("constructs an application's subclass, which may have a field named record", async () => {
  class Moved extends ShipMoved {
    record = this.change.record.data;
  }
  const handler = handlerOf(Moved);
  await run([handler]);
  expect(handler.events.map(({ record }) => record.dock)).toEqual(['d2', 'd3']);
  expect(handler.events[0]).toBeInstanceOf(Moved);
  expect(handler.events[0]).toBeInstanceOf(ShipMoved);
});

const modelOf = (needs, classes) => {
  const type = handlerOf(...classes);
  ReadModel({ name: 'ships', version: 1, entities: [Object], needs })(type);
  return type;
};

it('gives each change once to a history model that lists either class or both', async () => {
  const all = handlerOf(BerthChanged, BerthDeleted);
  await run([all]);
  for (const [classes, commands] of SELECTIONS) {
    const type = modelOf('history', classes);
    const caller = new ModelCaller(defineModel(type), new type());
    for (const { change } of all.events) await caller.call(change, null, false);
    expect(commandsOf(type)).toEqual(commands);
  }
});

it('refuses a declared event in a records model, and does not require it', () => {
  expect(() => defineModel(modelOf('records', [BerthChanged, ShipMoved]))).toThrow(
    /cannot handle ShipMoved with needs: 'records'.* or handle BerthChanged and BerthDeleted/,
  );
  const model = defineModel(modelOf('records', [BerthChanged, BerthDeleted]));
  expect([...model.events.keys()]).toEqual(['BerthChanged', 'BerthDeleted']);
});
