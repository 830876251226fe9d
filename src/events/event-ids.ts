import { randomUUID } from 'node:crypto';
import type { Type } from '@nestjs/common';
import type { EventIdProvider, IEvent } from '@nestjs/cqrs';
import { CommittedEvent } from '@metad/eventsourcing';

/** Returns true for `CommittedEvent` and its subclasses. */
export const isCommittedEventClass = (type: Type): boolean =>
  type === CommittedEvent || (type.prototype as object) instanceof CommittedEvent;

/**
 * Keeps the `EventBus` from calling the handlers of committed events a second time, after
 * `OrderedEventPublisher` has called them. The bus subscribes every `@EventsHandler` to its stream
 * and matches events by class id, so a committed event gets an id that never matches.
 */
export class CommittedEventIdProvider implements EventIdProvider {
  private readonly ids = new WeakMap<Type, string>();
  private unmatched = 0;

  getEventId(type: Type<IEvent>): string {
    if (isCommittedEventClass(type)) return `committed-${(this.unmatched += 1)}`;
    const id = this.ids.get(type) ?? randomUUID();
    this.ids.set(type, id);
    return id;
  }
}
