/**
 * The publisher behind the node's `EventBus`.
 *
 * Nest's default publisher pushes each event into a stream, where handlers run concurrently and
 * their errors are only logged. A projection fed that way could miss an event without noticing.
 * This publisher instead calls the handlers of events from the Raft log directly. The handlers
 * therefore run in the order in which the events are published, and the caller sees their results.
 */
import { Inject, Injectable } from '@nestjs/common';
import { EventBus, type IEvent, type IEventPublisher } from '@nestjs/cqrs';
import { CommittedEvent } from '@metad/eventsourcing';
import { ProjectionEventDelivery } from '@metad/projection';
import { ApplicationHandlers } from './application-handlers.js';

@Injectable()
export class OrderedEventPublisher implements IEventPublisher {
  constructor(
    private readonly eventBus: EventBus,
    @Inject(ApplicationHandlers)
    private readonly application: Pick<ApplicationHandlers, 'handle'>,
  ) {
    eventBus.publisher = this;
    Object.defineProperty(eventBus, 'publisher', {
      get: () => this,
      set: () => {
        throw new Error(
          "a module cannot replace the publisher of the node's EventBus, because the projections " +
            'depend on it; subscribe to the bus instead',
        );
      },
    });
  }

  /**
   * The context of an event for the application is the signal that ends the retries of its handlers.
   * An event that a module publishes itself has no such signal, and gets one attempt.
   */
  publish(event: IEvent, context?: unknown): Promise<boolean> | Promise<void> | void {
    if (context instanceof ProjectionEventDelivery) {
      // Call the projection's handler synchronously, so that an exception reaches the projection
      // processor, which then discards its uncommitted rows.
      return context.handler.handle(event as CommittedEvent, context.rows);
    }
    if (event instanceof CommittedEvent) {
      const signal = context instanceof AbortSignal ? context : AbortSignal.abort();
      return this.application.handle(event as CommittedEvent, signal);
    }
    // The sagas and the handlers of the application's own events subscribe to Nest's event stream.
    this.eventBus.subject$.next(event);
  }
}
