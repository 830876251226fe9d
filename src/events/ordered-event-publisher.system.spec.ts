import 'reflect-metadata';
import { afterEach, describe, expect, it } from '@jest/globals';
import { Inject, Injectable, Scope, type Provider } from '@nestjs/common';
import {
  CommandHandler,
  EventBus,
  EventsHandler,
  ofType,
  Saga,
  UnhandledExceptionBus,
} from '@nestjs/cqrs';
import { Test, type TestingModule } from '@nestjs/testing';
import { ManualClock } from '@metad/client/testing';
import { CommittedEvent } from '@metad/eventsourcing';
import { BUILT_IN_DECLARATIONS } from '@metad/kinds';
import { Projection, ProjectionEventDelivery } from '@metad/projection';
import { ignoreElements, map, tap, type Observable } from 'rxjs';
import { CLOCK } from '../common/tokens.js';
import { LoggingModule } from '../node/global/logging.module.js';
import { SettingsModule } from '../node/global/settings.module.js';
import * as server from '../index.js';
import { ApplicationHandlers } from './application-handlers.js';
import { createApplicationEvent, KindEvent } from './declared-events.js';
import { EventBusModule } from './event-bus.module.js';
import { HandlerCaller, handlerRetryMsMax, slowHandlerMs } from './handler-caller.js';

@KindEvent('door')
class Opened extends CommittedEvent {}

@KindEvent('door')
class Unlocked extends CommittedEvent {}

function eventOf(type: string, kind = 'door', origin = undefined) {
  const change = { type, kind, key: 'front', origin };
  return createApplicationEvent(
    change as never,
    { changes: [change], partition: 1, index: 7 } as never,
  );
}

let testingModule: TestingModule;
afterEach(() => testingModule.close());

async function start(...providers: Provider[]) {
  const clock = new ManualClock();
  const logged: unknown[] = [];
  const logger = { error: (fields: unknown) => logged.push(fields) };
  const settings = { configuration: { node: 'n1' }, version: '0' };
  const imports = [LoggingModule.forRoot(logger), SettingsModule.forRoot(settings), EventBusModule];
  testingModule = await Test.createTestingModule({ imports, providers })
    .overrideProvider(CLOCK)
    .useValue(clock)
    .compile();
  await testingModule.init();
  return { bus: testingModule.get(EventBus), clock, logged };
}

/** Returns an `@EventsHandler` class that calls `handle`. */
function handlerOf(type: object, handle: (event: CommittedEvent) => unknown, scope?: Scope) {
  @Injectable(scope === undefined ? {} : { scope })
  @EventsHandler(...[type].flat())
  class Handler {
    handle(event: CommittedEvent) {
      return handle(event);
    }
  }
  return Handler;
}

it('cannot be replaced by a module', async () => {
  const { bus } = await start();
  expect(() => (bus.publisher = { publish: () => undefined })).toThrow('cannot replace');
});

describe('an event that is published to a projection', () => {
  const rows = { append: () => undefined, replace: () => undefined };

  @Projection({ name: 'door', tables: [] })
  @EventsHandler(Opened)
  class DoorProjection {
    readonly calls: unknown[][] = [];
    handle(...args: unknown[]) {
      this.calls.push(args);
    }
  }

  it('reaches that projection synchronously, and no other handler', async () => {
    const seen: unknown[] = [];
    const { bus } = await start(
      DoorProjection,
      handlerOf(Opened, (event) => seen.push(event)),
    );
    const projection = testingModule.get(DoorProjection);
    const event = eventOf('Opened');
    bus.publish(event, new ProjectionEventDelivery(projection, rows));
    expect([projection.calls, seen]).toEqual([[[event, rows]], []]);
    await bus.publish(event);
    expect([projection.calls.length, seen]).toEqual([1, [event]]);
  });

  it("passes the projection's exception to the publisher", async () => {
    const { bus } = await start(DoorProjection);
    const handle = () => {
      throw new Error('no row');
    };
    const dispatch = new ProjectionEventDelivery({ handle }, rows);
    expect(() => void bus.publish(eventOf('Opened'), dispatch)).toThrow('no row');
    expect(testingModule.get(ApplicationHandlers).exist).toBe(false);
  });
});

describe('an event that is published to the application', () => {
  it('reaches the handlers of its class and of CommittedEvent once, and is awaited', async () => {
    const seen: string[] = [];
    const note = (name: string) => async (event: CommittedEvent) => {
      await new Promise(setImmediate);
      seen.push(`${name} ${event.kind} ${event.type}`);
    };
    const { bus } = await start(
      handlerOf(Opened, note('one')),
      handlerOf(CommittedEvent, note('all'), Scope.REQUEST),
    );
    await bus.publish(eventOf('Opened'));
    await bus.publish(eventOf('Opened', 'window'));
    expect(seen).toEqual(['one door Opened', 'all door Opened', 'all window Opened']);
  });

  it('matches the class of its declared event, and reaches each handler and saga once', async () => {
    const seen: string[] = [];
    const note = (name) => (event) => seen.push(`${name} ${event.input?.by}`);
    class Subclass extends Unlocked {}
    const { bus } = await start(
      handlerOf(Unlocked, note('declared')),
      handlerOf([Unlocked, Opened], note('both')),
      handlerOf(Subclass, note('subclass')),
    );
    bus.pipe(ofType(Unlocked, Opened)).subscribe(note('saga'));
    const by = (name, event = 'Unlocked') => ({ intent: { event, input: { by: name } } });
    await bus.publish(eventOf('Opened', 'door', by('ann')));
    await bus.publish(eventOf('Closed', 'door', by('bob')));
    await bus.publish(eventOf('Opened', 'door', by('cy', 'Forced')));
    await bus.publish(eventOf('Opened', 'window', by('dee')));
    expect(seen).toEqual([
      ...['saga ann', 'declared ann', 'both ann'],
      ...['saga bob', 'declared bob', 'both bob'],
      ...['saga cy', 'both cy'],
    ]);
  });

  it('keeps the getter origin of its class, and still matches its declared event', async () => {
    @KindEvent('door')
    class Slammed extends CommittedEvent {
      get origin() {
        return 'the wind';
      }
    }
    const seen = [];
    const { bus } = await start(
      handlerOf(Unlocked, (event) => seen.push([event instanceof Slammed, event.origin])),
    );
    await bus.publish(eventOf('Slammed', 'door', { intent: { event: 'Unlocked', input: {} } }));
    expect(seen).toEqual([[true, 'the wind']]);
  });

  it('reaches sagas', async () => {
    const seen: unknown[] = [];
    @Injectable()
    class Sagas {
      @Saga()
      opened = (events: Observable<object>) =>
        events.pipe(
          ofType(Opened),
          tap((event) => seen.push(event.id)),
          ignoreElements(),
        );
    }
    const { bus } = await start(Sagas);
    await bus.publish(eventOf('Opened'));
    expect([testingModule.get(ApplicationHandlers).exist, seen]).toEqual([true, ['front']]);
  });

  /** Publishes an event as the delivery does. `result` stays undefined until the event is settled. */
  function deliver(bus) {
    const delivery = { retries: new AbortController(), result: undefined };
    void bus
      .publish(eventOf('Opened'), delivery.retries.signal)
      .then((result) => (delivery.result = result));
    return delivery;
  }

  async function pass(clock, ms) {
    await new Promise(setImmediate);
    await clock.advance(ms);
    await new Promise(setImmediate);
  }

  class Ring {}

  function sagaOf(toCommand, execute) {
    @CommandHandler(Ring)
    class Bell {
      @Saga()
      rings = (events) => events.pipe(ofType(Opened), map(toCommand));
      execute = execute;
    }
    return Bell;
  }

  const connectedHandler = (useFactory) => {
    @EventsHandler(Opened)
    class Scoped {
      constructor(@Inject('connection') readonly connection: unknown) {}
      handle() {}
    }
    return [Scoped, { provide: 'connection', useFactory, scope: Scope.REQUEST }];
  };

  describe.each([
    ['a handler', 'Handler', (work) => [handlerOf(Opened, work)]],
    ['the creation of a scoped handler', 'Scoped', connectedHandler],
    ["a saga's command", 'Ring', (work) => [sagaOf(() => new Ring(), work)]],
  ])('waits for %s', (_what, name, providersOf) => {
    const failing = () => testingModule.get(HandlerCaller).listFailing();

    it('that fails, and repeats nothing else', async () => {
      let [isBroken, successes, others] = [true, 0, 0];
      const { bus, clock, logged } = await start(
        ...providersOf(async () => {
          if (isBroken) throw new Error('no');
          return (successes += 1);
        }),
        handlerOf(Opened, () => (others += 1)),
      );
      const reported = new Set();
      testingModule
        .get(UnhandledExceptionBus)
        .subscribe(({ exception }) => reported.add(String(exception)));
      const delivery = deliver(bus);
      await pass(clock, 10 * handlerRetryMsMax);
      expect([delivery.result, [...reported]]).toEqual([undefined, ['Error: no']]);
      expect(logged[1]).toMatchObject({ handler: name, event: 'Opened', index: 7 });
      expect(failing()).toMatchObject([{ handler: name, partition: 1, index: 7 }]);
      isBroken = false;
      await pass(clock, handlerRetryMsMax);
      expect([delivery.result, successes, others, failing()]).toEqual([true, 1, 1, []]);
    });

    it('that is slow, without calling it again', async () => {
      const calls = [];
      const { bus, clock } = await start(
        ...providersOf(() => new Promise((resolve) => calls.push(resolve))),
      );
      const delivery = deliver(bus);
      await pass(clock, 10 * slowHandlerMs);
      expect([delivery.result, calls.length, failing().length]).toEqual([undefined, 1, 1]);
      expect(testingModule.get(HandlerCaller).failureCounts.get(name)).toEqual({
        error: 0,
        timeout: 1,
      });
      calls[0]('done');
      await pass(clock, 0);
      expect([delivery.result, failing()]).toEqual([true, []]);
    });

    it('until its retries are ended, and then counts as unhandled', async () => {
      const { bus, clock } = await start(...providersOf(() => Promise.reject(new Error('no'))));
      const delivery = deliver(bus);
      await pass(clock, 1_000);
      delivery.retries.abort();
      await pass(clock, 0);
      expect([delivery.result, failing()]).toEqual([false, []]);
    });
  });

  it('is never handled once the stream of a saga has failed', async () => {
    const fail = () => {
      throw new Error('no');
    };
    const { bus, clock } = await start(sagaOf(fail, () => undefined));
    const deliveries = [deliver(bus), deliver(bus)];
    await pass(clock, handlerRetryMsMax);
    expect(deliveries.map(({ result }) => result)).toEqual([undefined, undefined]);
    expect(testingModule.get(HandlerCaller).listFailing()[0]).toMatchObject({ handler: 'rings' });
  });

  it("leaves an application's own events to Nest", async () => {
    class Rang {}
    class Knocked {}
    const seen: unknown[] = [];
    const { bus } = await start(handlerOf(Rang, (event) => seen.push(event)));
    bus.publishAll([new Rang(), new Knocked(), eventOf('Opened')]);
    expect(seen).toEqual([expect.any(Rang)]);
  });

  it('has a class in @metad/server if its kind is built in', async () => {
    await start();
    // A class registers itself when its module loads, which in tests happens at its first use.
    const classes = { ...server };
    const events = BUILT_IN_DECLARATIONS.flatMap(({ kind, events }) =>
      Object.keys(events).map((type) => eventOf(type, kind)),
    );
    expect(events.length).toBeGreaterThan(0);
    for (const event of events) expect(event.constructor).toBe(classes[event.type]);
  });
});
