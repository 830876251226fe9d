import { randomUUID } from 'node:crypto';
import type { Type } from '@nestjs/common';
import type { EventIdProvider, IEvent } from '@nestjs/cqrs';
import { CommittedEvent } from '@metad/eventsourcing';

/** Returns true for `CommittedEvent` and its subclasses. */
export const isCommittedEventClass = (type: Type): boolean =>
  type === CommittedEvent || (type.prototype as object) instanceof CommittedEvent;

/**
 * Prevents Nest's `EventBus` from calling the handlers of a committed event (an event from the Raft
 * log), because `OrderedEventPublisher` already calls them. The bus matches events to handlers by
 * the id of the event's class. This provider returns a new id for a committed event's class on
 * every call, so no handler ever matches.
 */
export class EventIds implements EventIdProvider {
  private readonly ids = new WeakMap<Type, string>();
  private unmatched = 0;

  getEventId(type: Type<IEvent>): string {
    if (isCommittedEventClass(type)) return `committed-${(this.unmatched += 1)}`;
    const id = this.ids.get(type) ?? randomUUID();
    this.ids.set(type, id);
    return id;
  }
}
