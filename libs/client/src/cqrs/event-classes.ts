// A change is delivered once, as an instance of its standard event, such as `PlacementChanged`. The
// class of a declared command's event, such as `TenantMoved`, matches that instance by its intent.
import { declaredEventNames, type KindDeclaration } from '@metad/kinds';
import type { ChangeMessage } from '../watch/watch-types.js';
import type { EventConstructor, SubscribedWatchMessage } from './event-arguments.js';

class ChangeEvent {
  constructor(
    readonly data: object,
    readonly change: ChangeMessage,
    readonly isReplay = false,
  ) {}
}

/** Getters keep these out of an event's JSON. The setters let a subclass have a field of the same name. */
const SHORTCUTS: Readonly<Record<string, (change: ChangeMessage) => unknown>> = {
  before: ({ before }) => before,
  record: ({ record }) => record,
  command: ({ intent }) => intent?.command,
  input: ({ intent }) => intent?.input,
};
for (const [name, read] of Object.entries(SHORTCUTS)) {
  Object.defineProperty(ChangeEvent.prototype, name, {
    configurable: true,
    get(this: ChangeEvent) {
      return read(this.change);
    },
    set(this: ChangeEvent, value: unknown) {
      Reflect.defineProperty(this, name, {
        value,
        writable: true,
        enumerable: true,
        configurable: true,
      });
    },
  });
}

/** The classes of standard events that were created so far, by event name. */
export const standardEventClasses = new Map<string, EventConstructor>();

export function defineEventClass(name: string, declaration?: KindDeclaration): EventConstructor {
  const named = {
    [name]: class extends ChangeEvent {
      static readonly happens = name;
      static readonly declaration = declaration;
    },
  };
  const type = named[name] as unknown as EventConstructor;
  standardEventClasses.set(name, type);
  return type;
}

type Origin = Pick<ChangeMessage, 'kind' | 'intent'>;

const hasIntent = ({ kind, intent }: Origin, { declaration, happens }: EventConstructor): boolean =>
  intent !== undefined && intent.event === happens && kind === declaration?.kind;

function defineDeclaredEventClass(
  name: string,
  declaration: KindDeclaration,
  carriers: ReadonlyMap<string, EventConstructor>,
): EventConstructor {
  const named = {
    [name]: class extends ChangeEvent {
      static readonly happens = name;
      static readonly declaration = declaration;
      static readonly carriers = carriers;

      static readonly matches = (change: Origin): boolean => hasIntent(change, type);

      static override [Symbol.hasInstance](event: unknown): boolean {
        if (!(event instanceof ChangeEvent)) return false;
        // A standard event lacks the members of an application's subclass, so it does not match one.
        if (Object.prototype.isPrototypeOf.call(this.prototype, event)) return true;
        return !isSubclass(this) && hasIntent(event.change, type);
      }
    },
  };
  const type = named[name] as unknown as EventConstructor;
  return type;
}

const isSubclass = (type: object): boolean => Object.getPrototypeOf(type) !== ChangeEvent;

/** Returns the classes of a kind's standard events and of its declared commands' events, by name. */
export function defineEventClasses(kind: KindDeclaration): object {
  const standard = Object.keys(kind.events).map(
    (name) => [name, defineEventClass(name, kind)] as const,
  );
  // With finalizers, a deletion begins with a put.
  const carriers = new Map(
    standard.filter(([name]) => kind.events[name] === 'put' || kind.events[name] === 'delete'),
  );
  const declared = declaredEventNames(kind).map(
    (name) => [name, defineDeclaredEventClass(name, kind, carriers)] as const,
  );
  return Object.fromEntries([...standard, ...declared]);
}

/** Returns the class as which a handler receives a message, or undefined if it does not receive it. */
export type EventSelector = (message: SubscribedWatchMessage) => EventConstructor | undefined;

/**
 * Returns a selector for each type of message that a handler of these classes may receive. A declared
 * event adds none to a standard event that is listed too. Classes that are not metad's are ignored.
 */
export function selectorsOf(
  classes: readonly EventConstructor[],
): (readonly [type: string, select: EventSelector])[] {
  const selectors = classes.flatMap((event) =>
    typeof event.happens === 'string' && event.carriers === undefined
      ? [[event.happens, (() => event) as EventSelector] as const]
      : [],
  );
  const declared = classes.filter(({ carriers }) => carriers !== undefined);
  for (const [name, carrier] of declared.flatMap(({ carriers = [] }) => [...carriers])) {
    if (selectors.some(([type]) => type === name)) continue;
    const select: EventSelector = (message) => {
      const event = declared.find((one) => message.event === 'change' && hasIntent(message, one));
      return event === undefined || isSubclass(event) ? event : carrier;
    };
    selectors.push([name, select]);
  }
  return selectors;
}
