import { Inject, Injectable, type OnApplicationBootstrap, type Type } from '@nestjs/common';
import { DiscoveryService, ModuleRef } from '@nestjs/core';
import { EventBus, Saga, UnhandledExceptionBus, type IEventHandler } from '@nestjs/cqrs';
import type { CommittedEvent, EventClass } from '@metad/eventsourcing';
import { describeProvider, readSagas, SagaCommands, type Clock } from '@metad/foundation';
import { handledEventsOf, isProjection } from '@metad/projection';
import { CLOCK } from '../common/tokens.js';
import { isCommittedEventClass } from './event-ids.js';
import { HandlerCaller } from './handler-caller.js';

interface Subscription {
  readonly name: string;
  readonly events: readonly EventClass[];
  readonly resolve: () => IEventHandler | Promise<IEventHandler>;
}

/** An event that is being emitted on Nest's stream, and the calls that it must wait for. */
interface Emission {
  readonly event: CommittedEvent;
  readonly signal: AbortSignal;
  readonly calls: Promise<boolean>[];
}

/** Finds the application's `@EventsHandler` classes and sagas, and gives them the committed events. */
@Injectable()
export class ApplicationHandlers implements OnApplicationBootstrap {
  readonly sagaCommands: SagaCommands;
  private readonly subscriptions: Subscription[] = [];
  private hasSagas = false;
  private emission: Emission | null = null;
  /** A saga whose stream has failed. Nest does not subscribe to it again, so it would miss every event. */
  private failedSaga: { readonly name: string; readonly error: Error } | null = null;

  constructor(
    private readonly discovery: DiscoveryService,
    private readonly moduleRef: ModuleRef,
    private readonly eventBus: EventBus,
    private readonly caller: HandlerCaller,
    exceptions: UnhandledExceptionBus,
    @Inject(CLOCK) clock: Clock,
  ) {
    this.sagaCommands = new SagaCommands(clock);
    this.sagaCommands.track(eventBus, (command, execute) => this.runSagaCommand(command, execute));
    // Nest gives the name of a saga as the cause if its stream fails, and otherwise an event or command.
    exceptions.subscribe(({ cause, exception }: { cause: unknown; exception: unknown }) => {
      if (typeof cause !== 'string') return;
      const message = `the stream of the saga ${cause} has failed; correct the saga and restart the node`;
      this.failedSaga ??= { name: cause, error: new Error(message, { cause: exception }) };
    });
  }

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
      this.caller.register(type.name);
    }
  }

  /**
   * Returns true once every handler of the event has succeeded, and every command that a saga has sent
   * for it at once. Returns false if `signal` has ended the retries of a failed one.
   */
  async handle(event: CommittedEvent, signal: AbortSignal): Promise<boolean> {
    const calls = this.emit(event, signal);
    const call = (name: string, attempt: () => unknown): void =>
      void calls.push(this.caller.callUntilDone({ name, event, cause: event, attempt }, signal));
    for (const { name, events, resolve } of this.subscriptions) {
      if (events.some((type) => event instanceof type))
        call(name, async () => (await resolve()).handle(event));
    }
    const { failedSaga } = this;
    if (failedSaga !== null) call(failedSaga.name, () => Promise.reject(failedSaga.error));
    return (await Promise.all(calls)).every(Boolean);
  }

  /** Emits an event on Nest's stream, and returns the calls of the commands that the sagas send for it. */
  private emit(event: CommittedEvent, signal: AbortSignal): Promise<boolean>[] {
    const outer = this.emission;
    const calls: Promise<boolean>[] = [];
    this.emission = { event, signal, calls };
    try {
      this.eventBus.subject$.next(event);
    } finally {
      this.emission = outer;
    }
    return calls;
  }

  /** A command that an operator such as `delay` sends later belongs to no known event, and runs once. */
  private runSagaCommand(command: object, attempt: () => unknown): unknown {
    if (this.emission === null) return attempt();
    const { event, signal, calls } = this.emission;
    const { name } = command.constructor;
    const call = this.caller.callUntilDone({ name, event, cause: command, attempt }, signal);
    calls.push(call);
    return call;
  }
}
