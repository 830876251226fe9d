/**
 * Lets an application's handlers and sagas select the events of declared commands. A change is
 * published once, as its standard event. The class of a declared event matches that object through
 * `Symbol.hasInstance`, so a handler that lists both classes still gets the change once.
 */
import {
  CommittedEvent,
  createEvent,
  KindEvent as registerEventClass,
  type AppliedEntry,
  type EventClass,
  type RecordChange,
} from '@metad/eventsourcing';

/** The change behind each event of a declared command. The event's class may hide its `origin`. */
const declaredChanges = new WeakMap<object, RecordChange>();

/**
 * Class decorator that names an event of a kind by a subclass of `CommittedEvent`. The name of the
 * class is that of a standard event, such as `PlacementChanged`, or the `event` of a declared
 * command, such as `TenantMoved`. A declared event also has `input`. It is never constructed from
 * its class, so that class can declare types but cannot add methods.
 */
export function KindEvent(kind: string): (target: EventClass) => void {
  return (target) => {
    registerEventClass(kind)(target);
    const hasInstance = target[Symbol.hasInstance];
    const isDeclared = (value: unknown): boolean => {
      if (!(value instanceof CommittedEvent)) return false;
      const change = declaredChanges.get(value) ?? value;
      return change.kind === kind && change.origin?.intent?.event === target.name;
    };
    Object.defineProperty(target, Symbol.hasInstance, {
      configurable: true,
      // A subclass inherits this function, but does not stand for the declared event.
      value(this: EventClass, value: unknown): boolean {
        return hasInstance.call(this, value) || (this === target && isDeclared(value));
      },
    });
  };
}

/** Creates the event that an application receives for a change. */
export function createApplicationEvent(change: RecordChange, entry: AppliedEntry): CommittedEvent {
  const event = createEvent(change, entry);
  const intent = change.origin?.intent;
  if (intent === undefined) return event;
  declaredChanges.set(event, change);
  return Object.defineProperty(event, 'input', { value: intent.input, enumerable: true });
}
