import 'reflect-metadata';
import { EventsHandler } from '@nestjs/cqrs';
import { CommittedEvent, type EventClass } from '@metad/eventsourcing';
import { readHandledEvents } from '@metad/foundation';
import type { ProjectionTableDefinition } from '../table/table-shape.js';
import type { ProjectionDefinition, ProjectionHandler } from './projection-handler.js';

const PROJECTION_METADATA = 'metad:projection';

interface ProjectionOptions {
  readonly name: string;
  readonly tables: readonly ProjectionTableDefinition[];
}

type HandlerClass = abstract new (...args: never[]) => ProjectionHandler;

/**
 * Marks an `@EventsHandler` class as a projection: a handler whose rows are committed together with
 * its checkpoint. `@EventsHandler(CommittedEvent)` subscribes it to all events.
 */
export function Projection(options: ProjectionOptions): (target: HandlerClass) => void {
  return (target) => Reflect.defineMetadata(PROJECTION_METADATA, options, target);
}

/** Returns whether a class is marked with `@Projection`. */
export const isProjection = (type: object): boolean =>
  Reflect.hasMetadata(PROJECTION_METADATA, type);

/** Returns the classes that `@EventsHandler` lists on a class, or an empty list. */
export const handledEventsOf = (handlerClass: object): readonly EventClass[] =>
  readHandledEvents(handlerClass, EventsHandler) as EventClass[];

/** Returns the definition of a `@Projection` instance, or null for any other object. */
export function getProjectionDefinition(instance: object): ProjectionDefinition | null {
  const type = instance.constructor;
  const options = Reflect.getMetadata(PROJECTION_METADATA, type) as ProjectionOptions | undefined;
  if (options === undefined) return null;
  const classes = handledEventsOf(type);
  if (classes.length === 0) throw new TypeError(`the projection ${type.name} needs @EventsHandler`);
  const { name, tables } = options;
  const events = classes.includes(CommittedEvent) ? null : new Set(classes.map((one) => one.name));
  return { name, tables, events, handler: instance as ProjectionHandler };
}
