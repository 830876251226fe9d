import { Inject, Injectable, type OnApplicationBootstrap, type Type } from '@nestjs/common';
import { DiscoveryService, ModuleRef } from '@nestjs/core';
import { Saga, UnhandledExceptionBus, type IEventHandler } from '@nestjs/cqrs';
import type { CommittedEvent, EventClass } from '@metad/eventsourcing';
import { describeProvider, readSagas, type Clock } from '@metad/foundation';
import { handledEventsOf, isProjection } from '@metad/projection';
import type { Logger } from '../common/logger.js';
import { CLOCK, LOGGER } from '../common/tokens.js';
import { isCommittedEventClass } from './event-ids.js';
import { LostEventCounter } from './lost-event-counter.js';

/** How long a handler may take for one event. After that, delivery continues with the next one. */
export const eventHandlerTimeoutMs = 30_000;

class HandlerTimeout extends Error {}

interface Subscription {
  readonly name: string;
  readonly events: readonly EventClass[];
  readonly resolve: () => IEventHandler | Promise<IEventHandler>;
}

/** Finds and calls the application's `@EventsHandler` classes for committed events. */
@Injectable()
export class ApplicationHandlers implements OnApplicationBootstrap {
  private readonly subscriptions: Subscription[] = [];
  private hasSagas = false;

  constructor(
    private readonly discovery: DiscoveryService,
    private readonly moduleRef: ModuleRef,
    private readonly exceptions: UnhandledExceptionBus,
    private readonly lostEvents: LostEventCounter,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Pick<Logger, 'error'>,
  ) {}

  /** True if the application has a saga, or an event handler for events from the Raft log. */
  get exist(): boolean {
    return this.subscriptions.length > 0 || this.hasSagas;
  }

  onApplicationBootstrap(): void {
    for (const provider of this.discovery.getProviders().map(describeProvider)) {
      const instance = provider.instance as IEventHandler | null | undefined;
      const type = (instance?.constructor ?? provider.metatype) as Type<IEventHandler> | null;
      if (typeof type !== 'function' || provider.isAlias || isProjection(type)) continue;
      this.hasSagas ||= readSagas(type, Saga).length > 0;
      const events = handledEventsOf(type).filter(isCommittedEventClass);
      if (events.length === 0) continue;
      const resolve = provider.isStatic
        ? () => instance as IEventHandler
        : () => this.moduleRef.resolve(type, undefined, { strict: false });
      this.subscriptions.push({ name: type.name, events, resolve });
      this.lostEvents.register(type.name);
    }
  }

  /** Resolves when every handler of the event has finished, failed or timed out. Never rejects. */
  async handle(event: CommittedEvent): Promise<void> {
    const subscribed = this.subscriptions.filter(({ events }) =>
      events.some((type) => event instanceof type),
    );
    await Promise.all(subscribed.map((subscription) => this.call(subscription, event)));
  }

  private async call({ name, resolve }: Subscription, event: CommittedEvent): Promise<void> {
    let cancelTimeout = (): void => undefined;
    const timeout = new Promise<never>((_resolve, reject) => {
      const fail = (): void =>
        reject(new HandlerTimeout(`the handler took more than ${eventHandlerTimeoutMs} ms`));
      cancelTimeout = this.clock.after(eventHandlerTimeoutMs, fail);
    });
    // The time limit also covers the creation of a scoped handler, whose factory may hang.
    const handle = async (): Promise<unknown> => (await resolve()).handle(event);
    try {
      await Promise.race([handle(), timeout]);
    } catch (exception) {
      this.lostEvents.countFailure(name, exception instanceof HandlerTimeout ? 'timeout' : 'error');
      const { type, partition, index } = event;
      this.logger.error(
        { err: exception, handler: name, event: type, partition, index },
        'an event handler of the application failed; the event is not delivered to it again',
      );
      this.exceptions.publish({ cause: event, exception });
    } finally {
      cancelTimeout();
    }
  }
}
