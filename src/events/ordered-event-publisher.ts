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

  publish(event: IEvent, context?: unknown): Promise<void> | void {
    if (context instanceof ProjectionEventDelivery) {
      // Call the projection's handler synchronously, so that an exception reaches the projection
      // processor, which then discards its uncommitted rows.
      return context.handler.handle(event as CommittedEvent, context.rows);
    }
    // Also emit the event on Nest's event stream. Sagas subscribe to that stream, as do the
    // handlers of application-defined events.
    this.eventBus.subject$.next(event);
    if (event instanceof CommittedEvent) return this.application.handle(event as CommittedEvent);
  }
}
