import { PROLONGED } from '@metad/eventsourcing';
import type { EventClass } from '@metad/projection';
import type { EventsOf, KindDeclaration } from '../index.js';

/** The classes of events, by name: what `@EventsHandler` of `@nestjs/cqrs` is given. */
export type ClassesOf<Events> = {
  readonly [Name in keyof Events & string]: new (data: Events[Name]) => {
    readonly type: Name;
    readonly data: Events[Name];
  };
};

const known = new WeakMap<KindDeclaration, Readonly<Record<string, EventClass>>>();

/**
 * One class for each event that the kind declares, always the same ones: handlers are found by the
 * class of what is published.
 */
export function eventClassesOf<K extends KindDeclaration>(kind: K): ClassesOf<EventsOf<K>> {
  let classes = known.get(kind);
  if (classes === undefined) {
    classes = Object.fromEntries(Object.keys(kind.events).map((name) => [name, classNamed(name)]));
    known.set(kind, classes);
  }
  return classes as unknown as ClassesOf<EventsOf<K>>;
}

/** The same classes as a list, for a handler of all that happens to the kind. */
export const everyEventOf = (kind: KindDeclaration): readonly EventClass[] =>
  Object.values(eventClassesOf(kind));

/** Tells tables, and nobody else, that a lease ends later than they show. */
export const LeaseProlonged = classNamed(PROLONGED);

function classNamed(name: string): EventClass {
  const named = {
    [name]: class {
      readonly type = name;
      constructor(readonly data: Readonly<Record<string, unknown>>) {}
    },
  };
  return named[name] as EventClass;
}
