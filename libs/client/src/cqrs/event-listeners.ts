import { SetMetadata } from '@nestjs/common';
import { ContextIdFactory, type DiscoveryService, type ModuleRef } from '@nestjs/core';
import { CqrsModule, EventBus, EventsHandler, Saga } from '@nestjs/cqrs';
import type { RecordBody } from '@metad/contract';
import { describeProvider, readHandledEvents, readSagas } from '@metad/foundation';
import {
  eventArgumentsOf,
  type EventConstructor,
  type SubscribedWatchMessage,
} from './event-arguments.js';
import { selectorsOf } from './event-classes.js';

/** The metadata key of `@ReadModel`. Subscriptions ignore the classes that have it. */
export const READ_MODEL_METADATA = Symbol('metad:read-model');
const SKIP_REPLAYS = Symbol('metad:skip-replays');

/**
 * Keeps the events that have `isReplay` from an `@EventsHandler`, such as one that sends mail. Replayed
 * events have that mark on every instance, and also after a restart.
 *
 * An event that had not been handled when a rebuild began is no replay. Neither is one that is repeated
 * because its position was not saved, or because the store has lost a checkpoint that this instance never
 * saw.
 */
export const SkipReplays = (): ClassDecorator => SetMetadata(SKIP_REPLAYS, true);

/**
 * An event that tells the application to discard any state that it built from events: metad no
 * longer retains the events after the checkpoint, the cluster was restored, a snapshot was
 * interrupted, or a rebuild was requested. The application then receives a `RecordFound` for every
 * existing record or, in a rebuild without `from: 'snapshot'`, all past events. The event is
 * not delivered before a snapshot unless a handler lists `RecordFound`.
 */
export class HistoryLost {
  static readonly happens = 'restart';
  constructor(readonly reason: string) {}
}

/**
 * An event that carries the current state of one record. A subscription delivers one for each existing
 * record when it starts from a snapshot.
 *
 * If the delivery of a snapshot is interrupted, the subscription delivers `HistoryLost` after 10 s, and
 * starts the snapshot again. Without a handler for `HistoryLost`, a store with transactions loads the
 * first snapshot in one transaction, so that an interruption leaves nothing behind. With any other store,
 * the records are delivered again.
 */
export class RecordFound {
  static readonly happens = 'snapshot';
  constructor(readonly record: RecordBody) {}
}

interface Handler {
  handle(event: object): unknown;
}

/** Calls one of the application's event handlers for one event class. */
export interface EventListener {
  /** The name of the handler's class. */
  readonly handler?: string;
  take(occurrence: SubscribedWatchMessage, isReplay: boolean): Promise<void>;
}

/** A provider with `@EventsHandler` or `@Saga`. */
export interface EventConsumer {
  readonly type: { readonly name: string };
  readonly token: unknown;
  readonly instance: object;
  /** The instances of the modules that the provider's own module imports. */
  readonly importedModules: readonly unknown[];
  readonly listeners: readonly (readonly [event: string, listener: EventListener])[];
  /** The names of the properties that are sagas. */
  readonly sagas: readonly string[];
}

/** Returns the arguments of a class's `@EventsHandler`. */
export const eventClassesOf = (type: object): readonly EventConstructor[] =>
  readHandledEvents(type, EventsHandler) as EventConstructor[];

export const hasSkipReplays = (type: object): boolean => Reflect.hasMetadata(SKIP_REPLAYS, type);

export function discoverEventConsumers(
  discovery: DiscoveryService,
  moduleRef: ModuleRef,
): readonly EventConsumer[] {
  const providers = discovery
    .getProviders()
    .map(describeProvider)
    .filter(({ isAlias }) => !isAlias);
  // Without `CqrsModule`, or with a mock of its bus, nothing starts the sagas.
  const hasEventBus = [CqrsModule, EventBus].every((type) =>
    providers.some(({ instance }) => instance instanceof type),
  );
  return providers.flatMap((provider) => {
    const instance = provider.instance as Handler | null;
    const type = instance?.constructor ?? provider.metatype;
    if (typeof type !== 'function' || Reflect.hasMetadata(READ_MODEL_METADATA, type)) return [];
    const events = eventClassesOf(type);
    const sagas = readSagas(type, Saga) as string[];
    if (events.length + sagas.length === 0) return [];
    const { isStatic } = provider;
    const handler = async (): Promise<Handler | null> =>
      isStatic
        ? instance
        : moduleRef.resolve(type as never, ContextIdFactory.create(), { strict: false });
    const skipsReplays = hasSkipReplays(type);
    if (skipsReplays && events.some(({ happens }) => happens === RecordFound.happens)) {
      throw new Error(
        `${type.name} cannot use @SkipReplays with RecordFound, because a snapshot does not show ` +
          'which records are new',
      );
    }
    const listeners = selectorsOf(events).map(([name, select]) => {
      const take: EventListener['take'] = async (occurrence, isReplay) => {
        const event = select(occurrence);
        if (event === undefined || (isReplay && skipsReplays)) return;
        await (
          await handler()
        )?.handle(new event(...eventArgumentsOf(occurrence, isReplay, event)));
      };
      return [name, { handler: type.name, take }] as const;
    });
    // Nest reads sagas from the provider's class, so it starts none that a factory has created.
    const startsSagas = hasEventBus && isStatic && provider.metatype === type;
    return {
      type,
      token: provider.token,
      instance: instance ?? {},
      importedModules: provider.importedModules(),
      listeners,
      sagas: startsSagas ? sagas : [],
    };
  });
}
