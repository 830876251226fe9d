import 'reflect-metadata';
import { ContextIdFactory, type DiscoveryService, type ModuleRef } from '@nestjs/core';
import { CqrsModule, EventBus } from '@nestjs/cqrs';
import type { RecordBody } from '@metad/contract';
import type { ChangeMessage, RestartMessage, SnapshotMessage } from '../watch/watch-types.js';

// The metadata keys of `@EventsHandler` and `@Saga`, which Nest does not export.
const EVENTS_HANDLER_METADATA = '__eventsHandler__';
const SAGA_METADATA = '__saga__';

/**
 * An event that tells the application to discard any state that it built from events: metad no
 * longer retains the events after the checkpoint, the cluster was restored, a snapshot was
 * interrupted, or a rebuild was requested. The application then receives a `RecordFound` for every
 * existing record or, in a rebuild without `from: 'snapshot'`, all past events.
 */
export class HistoryLost {
  static readonly happens = 'restart';
  constructor(readonly reason: string) {}
}

/**
 * An event that carries the current state of one record. A subscription delivers one for each
 * existing record when it starts from a snapshot.
 */
export class RecordFound {
  static readonly happens = 'snapshot';
  constructor(readonly record: RecordBody) {}
}

export type SubscribedWatchMessage = ChangeMessage | SnapshotMessage | RestartMessage;

type HandledEventClass = { readonly happens?: string } & (new (...parts: unknown[]) => object);

interface Handler {
  handle(event: object): unknown;
}

/** Calls one of the application's event handlers for one event class. */
export interface EventListener {
  take(occurrence: SubscribedWatchMessage): Promise<void>;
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

export function discoverEventConsumers(
  discovery: DiscoveryService,
  moduleRef: ModuleRef,
): readonly EventConsumer[] {
  const providers = discovery.getProviders().filter(({ isAlias }) => !isAlias);
  // Without `CqrsModule`, or with a mock of its bus, nothing starts the sagas.
  const hasEventBus = [CqrsModule, EventBus].every((type) =>
    providers.some(({ instance }) => instance instanceof type),
  );
  return providers.flatMap((wrapper) => {
    const instance = wrapper.instance as Handler | null;
    const type = instance?.constructor ?? wrapper.metatype;
    if (typeof type !== 'function') return [];
    const events = (Reflect.getMetadata(EVENTS_HANDLER_METADATA, type) ??
      []) as HandledEventClass[];
    const sagas = (Reflect.getMetadata(SAGA_METADATA, type) ?? []) as string[];
    if (events.length + sagas.length === 0) return [];
    const isStatic = wrapper.isDependencyTreeStatic();
    const handler = async (): Promise<Handler | null> =>
      isStatic
        ? instance
        : moduleRef.resolve(type as never, ContextIdFactory.create(), { strict: false });
    const listeners = events.flatMap((event) => {
      // Skip event classes that do not represent a metad event.
      if (typeof event.happens !== 'string') return [];
      const take = async (occurrence: SubscribedWatchMessage): Promise<void> => {
        await (await handler())?.handle(new event(...partsOf(occurrence)));
      };
      return [[event.happens, { take }] as const];
    });
    // Nest reads sagas from the provider's class, so it starts none that a factory has created.
    const startsSagas = hasEventBus && isStatic && wrapper.metatype === type;
    return {
      type,
      token: wrapper.token,
      instance: instance ?? {},
      importedModules: [...(wrapper.host?.imports ?? [])].map((module) => module.instance),
      listeners,
      sagas: startsSagas ? sagas : [],
    };
  });
}

function partsOf(occurrence: SubscribedWatchMessage): readonly unknown[] {
  switch (occurrence.event) {
    case 'change':
      return [occurrence.data, occurrence];
    case 'snapshot':
      return [occurrence.record];
    case 'restart':
      return [occurrence.reason];
  }
}
