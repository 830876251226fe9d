import 'reflect-metadata';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import {
  Module,
  type INestApplicationContext,
  type ModuleMetadata,
  type Type,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { CqrsModule, EventBus, EventsHandler, ofType, Saga } from '@nestjs/cqrs';
import { map, type Observable } from 'rxjs';
import { eventually } from '../../../../test/fixtures/eventually.js';
import type { MetadClient } from '../metad-client.js';
import { MetadataClientModule } from '../nest/index.js';
import { MemoryMetad } from '../testing/index.js';
import {
  EventSubscriptions,
  HistoryLost,
  MemoryCheckpointStore,
  MetadataEventsModule,
  RecordFound,
  ResourceAssigned,
  type EventSubscriptionOptions,
} from './index.js';

let memory: MemoryMetad;
let client: MetadClient;
let apps: INestApplicationContext[];
let rows: string[];
let warnings: string[];

beforeEach(async () => {
  memory = new MemoryMetad();
  client = await memory.client('prod');
  [apps, rows, warnings] = [[], [], []];
});
afterEach(async () => {
  for (const app of apps) await app.close();
  await memory.close();
});

/** Runs one transaction at a time, and rolls back `rows` and the checkpoint. */
class AtomicStore extends MemoryCheckpointStore {
  private last: Promise<unknown> = Promise.resolve();

  transaction(work: () => Promise<void>) {
    const running = this.last.then(async () => {
      const before = { rows: [...rows], checkpoint: await this.load('a') };
      await work().catch(async (error: unknown) => {
        rows = before.rows;
        await this.save('a', before.checkpoint as string, await this.load('a'));
        throw error;
      });
    });
    this.last = running.catch(() => undefined);
    return running;
  }
}

function moduleOf(imports: ModuleMetadata['imports'] = [], providers: Type[] = []) {
  @Module({ imports, providers })
  class Feature {}
  return Feature;
}

function handlerOf<Event extends object>(event: Type<Event>, handle: (event: Event) => unknown) {
  @EventsHandler(event)
  class Handler {
    handle = handle;
  }
  return Handler;
}
const writes = (row: string) => handlerOf(ResourceAssigned, () => rows.push(row));
const Reset = handlerOf(HistoryLost, ({ reason }) => (rows = [reason]));
const Load = handlerOf(RecordFound, ({ record }) => rows.push(record.id));

const subscription = (name: string, options: Partial<EventSubscriptionOptions> = {}) =>
  MetadataEventsModule.forRoot({
    name,
    checkpoints: new MemoryCheckpointStore(),
    backoff: { baseMs: 1, capMs: 5 },
    ...options,
  });

async function start(imports: ModuleMetadata['imports'] = [], providers: Type[] = []) {
  const metad = MetadataClientModule.forRoot({ namespace: 'prod', ...memory.wire });
  const root = moduleOf([...imports, metad, CqrsModule.forRoot()], providers);
  const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  const app = await NestFactory.createApplicationContext(root, { logger, abortOnError: false });
  apps.push(app);
  return app.get(EventSubscriptions);
}

async function caughtUp(subscriptions: EventSubscriptions, names = ['a']) {
  for (const name of names)
    await eventually(
      `${name} has caught up`,
      async () => (await subscriptions.status(name)).lag === 0,
    );
}
async function assign(...ids: string[]) {
  for (const resourceId of ids)
    await client.command('AssignResource', { tenantId: 't', resourceId, node: 'n' });
}
async function deliverOne(subscriptions: EventSubscriptions, names = ['a', 'b']) {
  await caughtUp(subscriptions, names);
  await assign('1');
  await caughtUp(subscriptions, names);
}

describe('with two subscriptions, a handler', () => {
  it('belongs to the one that its module imports', async () => {
    await deliverOne(
      await start(['a', 'b'].map((name) => moduleOf([subscription(name)], [writes(name)]))),
    );
    expect([rows.sort(), warnings]).toEqual([['a', 'b'], []]);
  });

  it('belongs to the one that names it, even if its module imports both', async () => {
    const handlers = [writes('named')];
    await deliverOne(await start([subscription('a', { handlers }), subscription('b')], handlers));
    expect([rows, warnings]).toEqual([['named'], []]);
  });

  it('belongs to both if neither claims it, with a warning', async () => {
    await deliverOne(
      await start([subscription('a'), subscription('b'), moduleOf([], [writes('x')])]),
    );
    expect(rows).toEqual(['x', 'x']);
    expect(warnings).toEqual([
      expect.stringMatching(/^Handler receives each event more than once/),
    ]);
  });

  it('causes no warning if they watch different namespaces', async () => {
    await start([subscription('a'), subscription('b', { namespace: 'test' })], [writes('x')]);
    expect(warnings).toEqual([]);
  });

  it('must be a provider to be named', async () => {
    await expect(start([subscription('a', { handlers: [Load] })])).rejects.toThrow('names Handler');
  });
});

it('gives a saga each event once, with two instances, subscriptions and buses, and a rebuild', async () => {
  const seen: string[] = [];
  class Local {}
  class Sagas {
    @Saga()
    saga = (events: Observable<object>) =>
      events.pipe(
        ofType(ResourceAssigned, Local),
        map((event) => void seen.push(event.constructor.name)),
      );
  }
  const checkpoints = new AtomicStore();
  const instance = () =>
    start([
      subscription('b'),
      moduleOf([subscription('a', { checkpoints })], [Reset, writes('row')]),
      moduleOf([CqrsModule], [Sagas]),
    ]);
  await instance();
  const subscriptions = await instance();
  await deliverOne(subscriptions);
  await subscriptions.rebuild('a');
  await caughtUp(subscriptions);
  apps[0]?.get(EventBus).publish(new Local());
  expect(seen).toEqual(['ResourceAssigned', 'Local']);
  expect(rows).toEqual(['REBUILD', 'row']);
});

it('delivers the earlier events once to a subscription from the start', async () => {
  await assign('1', '2');
  const options = { checkpoints: new AtomicStore(), from: 'start' } as const;
  const instance = () => start([subscription('a', options)], [writes('row')]);
  const [subscriptions] = await Promise.all([instance(), instance()]);
  await assign('3');
  await caughtUp(subscriptions);
  expect(rows).toEqual(['row', 'row', 'row']);
});

describe('a snapshot', () => {
  const records = ['t/1', 't/2', 't/3'];
  beforeEach(() => assign('1', '2', '3'));

  it.each([
    ['with', [Load, Reset]],
    ['without', [Load]],
  ])('is loaded by one of two instances %s a HistoryLost handler', async (_what, providers) => {
    const options = { checkpoints: new AtomicStore(), from: 'snapshot' } as const;
    const instance = () => start([subscription('a', options)], providers);
    const [subscriptions] = await Promise.all([instance(), instance()]);
    await caughtUp(subscriptions);
    expect(rows.filter((row) => row.startsWith('t/')).sort()).toEqual(records);
  });

  it.each([
    ['is rolled back', AtomicStore, [], 3],
    ['is followed by HistoryLost', AtomicStore, [Reset], 4],
    ['is followed by HistoryLost without transactions', MemoryCheckpointStore, [Reset], 4],
    ['is repeated if neither is possible', MemoryCheckpointStore, [], 5],
  ])('that was interrupted %s', async (_what, Store, resets, length) => {
    const options = { checkpoints: new Store(), from: 'snapshot' } as const;
    const Failing = handlerOf(RecordFound, ({ record }) => {
      if (rows.length === 2) throw new Error('the disk is full');
      rows.push(record.id);
    });
    const first = await start([subscription('a', options)], [Failing, ...resets]);
    const { message } = await eventually(
      'an error',
      async () => (await first.status('a')).lastError,
    );
    expect(message).toContain('the disk is full');
    await apps.pop()?.close();
    await caughtUp(await start([subscription('a', options)], [Load, ...resets]));
    expect(rows).toHaveLength(length);
    expect(rows.slice(-3).sort()).toEqual(records);
  });

  it('is loaded again in a rebuild', async () => {
    const subscriptions = await start([subscription('a', { from: 'snapshot' })], [Load, Reset]);
    await caughtUp(subscriptions);
    await subscriptions.rebuild('a');
    await caughtUp(subscriptions);
    expect(rows.sort()).toEqual(['REBUILD', ...records]);
  });
});

describe('EventSubscriptions', () => {
  it('reports the lag behind a failing handler, which a rebuild interrupts', async () => {
    const Failing = handlerOf(ResourceAssigned, () => {
      if (rows.length === 0) throw new Error('a row is missing');
      rows.push('row');
    });
    const subscriptions = await start([subscription('a')], [Failing, Reset]);
    await caughtUp(subscriptions);
    await assign('1', '2');
    await eventually('an error', async () => (await subscriptions.status('a')).lastError);
    expect(await subscriptions.status('a')).toMatchObject({ state: 'following', lag: 2 });
    await subscriptions.rebuild('a');
    await caughtUp(subscriptions);
    expect(await subscriptions.status('a')).toMatchObject({ state: 'following', lastError: null });
    expect(rows).toEqual(['REBUILD', 'row', 'row']);
  });

  it('waits until a rebuild has replayed the log, or until the signal aborts', async () => {
    let isBroken = true;
    const Handler = handlerOf(ResourceAssigned, () => {
      if (isBroken) throw new Error('broken');
      rows.push('row');
    });
    const subscriptions = await start([subscription('a')], [Handler, Reset]);
    await caughtUp(subscriptions);
    await assign('1', '2');
    const signal = AbortSignal.timeout(250);
    await expect(subscriptions.rebuild('a', { wait: true, signal })).rejects.toThrow('aborted');
    isBroken = false;
    await subscriptions.rebuild('a', { wait: true });
    expect(rows).toEqual(['REBUILD', 'row', 'row']);
  });

  it('rejects an unknown name, and a rebuild that could not discard the old state', async () => {
    const subscriptions = await start([subscription('a')]);
    await expect(subscriptions.status('b')).rejects.toThrow('no subscription is named b');
    await expect(subscriptions.rebuild('a')).rejects.toThrow('needs a HistoryLost handler');
  });
});
