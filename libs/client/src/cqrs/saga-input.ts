import { AsyncLocalStorage } from 'node:async_hooks';
import { merge, Subject, type Observable } from 'rxjs';
import type { ChangeMessage } from '../watch/watch-types.js';
import { eventArgumentsOf, type EventConstructor } from './event-arguments.js';
import { standardEventClasses } from './event-classes.js';
import * as builtInEvents from './events.js';

type Saga = (events: Observable<unknown>) => unknown;

const builtInEventClasses = new Map<string, unknown>(Object.entries(builtInEvents));

/** While a saga reacts to an event from outside the client's namespace, this holds the event's namespace. */
export const foreignSagaEvent = new AsyncLocalStorage<string>();

export const hasEventClass = ({ type }: ChangeMessage): boolean => standardEventClasses.has(type);

/**
 * Adds metad's events to the stream that Nest passes to one `@Saga`. Publishing them on the
 * `EventBus` instead would run every `@EventsHandler` a second time.
 */
export class SagaInput {
  private readonly events = new Subject<object>();
  /** Resolves when `CqrsModule` has started the saga. Earlier events would be lost. */
  readonly started: Promise<void>;

  /** `homeNamespace` receives the commands that name no namespace. */
  constructor(
    provider: object,
    property: string,
    private readonly homeNamespace: string | undefined,
  ) {
    const sagas = provider as Record<string, Saga>;
    const saga = Reflect.get(provider, property) as Saga;
    this.started = new Promise((resolve) => {
      sagas[property] = (eventBus) => {
        // Each copy of `CqrsModule` starts the saga. Only the first run receives metad's events.
        sagas[property] = saga;
        resolve();
        return saga.call(provider, merge(eventBus, this.events));
      };
    });
  }

  publish(change: ChangeMessage): void {
    const type = builtInEventClasses.get(change.type) ?? standardEventClasses.get(change.type);
    if (type === undefined) return;
    const event = type as EventConstructor;
    const deliver = (): void =>
      this.events.next(new event(...eventArgumentsOf(change, false, event)));
    // Before Node 24, the first use of the storage slows down all promises of the process.
    if (change.namespace === this.homeNamespace) deliver();
    else foreignSagaEvent.run(change.namespace, deliver);
  }
}
