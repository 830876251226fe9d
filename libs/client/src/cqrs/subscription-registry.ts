import { Inject, Injectable, Logger, type OnModuleInit } from '@nestjs/common';
import { DiscoveryService, ModuleRef } from '@nestjs/core';
import { EventBus } from '@nestjs/cqrs';
import { SagaCommands } from '@metad/foundation';
import { extendOptions } from '../copy.js';
import type { MetadClient } from '../metad-client.js';
import { testIsolations } from '../test-marks.js';
import { systemClock } from '../wire/system-clock.js';
import {
  discoverEventConsumers,
  type EventConsumer,
  type EventListener,
} from './event-listeners.js';
import { EventSubscription, type EventSubscriptionOptions } from './event-subscription.js';
import { SagaInput } from './saga-input.js';

/** Time for which a shutdown waits for the commands of sagas. */
const sagaCommandsWaitMsMax = 20_000;

interface Registration {
  /** The instance of `MetadataEventsModule` that declares the subscription. */
  readonly module: object;
  readonly namespace: string;
  readonly options: EventSubscriptionOptions;
  readonly listeners: Map<string, readonly EventListener[]>;
  readonly sagas: SagaInput[];
  readonly subscription: EventSubscription;
}

/** Holds all subscriptions of an application, and assigns its handlers and sagas to them. */
@Injectable()
export class SubscriptionRegistry implements OnModuleInit {
  private readonly logger = new Logger('MetadataEventsModule');
  private readonly registrations: Registration[] = [];
  private readonly sagaStarts: Promise<void>[] = [];
  private readonly sagaCommands = new SagaCommands(systemClock);
  private homeNamespace: string | undefined;
  private stopping: Promise<void> | null = null;

  constructor(
    @Inject(DiscoveryService) private readonly discoveryService: DiscoveryService,
    @Inject(ModuleRef) private readonly moduleRef: ModuleRef,
  ) {}

  register(
    module: object,
    client: MetadClient,
    given: EventSubscriptionOptions,
  ): EventSubscription {
    this.homeNamespace = client.namespace;
    const { namespace = client.namespace } = given;
    const checkpoints = testIsolations
      .get(client)
      ?.checkpointsFor(given.checkpoints, namespace, given.name);
    const options = checkpoints === undefined ? given : extendOptions(given, { checkpoints });
    const watched = options.namespace === undefined ? client : client.in(namespace);
    const watch = (from: string, signal: AbortSignal) =>
      watched.watch({}, { from, signal, progress: true });
    const listeners = new Map<string, readonly EventListener[]>();
    const sagas: SagaInput[] = [];
    const { logger } = this;
    const subscription = new EventSubscription({ watch, listeners, sagas, logger }, options);
    this.registrations.push({ module, namespace, options, listeners, sagas, subscription });
    return subscription;
  }

  /** Resolves when `CqrsModule` has started the sagas, which it does all at once. */
  async waitForSagas(): Promise<void> {
    if (this.sagaStarts.length > 0) await Promise.race(this.sagaStarts);
  }

  /** Stops all subscriptions, and then waits for the commands that sagas have started. */
  stop(): Promise<void> {
    return (this.stopping ??= this.stopOnce());
  }

  find(name: string): EventSubscription {
    const [found, ...others] = this.registrations.filter(({ options }) => options.name === name);
    if (found !== undefined && others.length === 0) return found.subscription;
    const count = found === undefined ? 'no' : 'more than one';
    const known = formatNames(this.registrations);
    throw new Error(`${count} subscription is named ${name}; the subscriptions are ${known}`);
  }

  /** Runs before `CqrsModule` starts the sagas, which it does in `onApplicationBootstrap`. */
  onModuleInit(): void {
    const consumers = discoverEventConsumers(this.discoveryService, this.moduleRef);
    this.checkHandlersOptions(consumers);
    const ownersByHandler = new Map<EventConsumer['type'], readonly Registration[]>();
    for (const consumer of consumers) {
      const owners = this.findOwners(consumer);
      const handlerOwners = [...owners, ...this.findBorrowers(consumer, consumers)];
      for (const [event, listener] of consumer.listeners) {
        for (const { listeners } of handlerOwners) {
          listeners.set(event, [...(listeners.get(event) ?? []), listener]);
        }
      }
      for (const property of consumer.sagas) {
        const input = new SagaInput(consumer.instance, property, this.homeNamespace);
        this.sagaStarts.push(input.started);
        for (const { sagas } of chooseOnePerNamespace(owners)) sagas.push(input);
      }
      if (consumer.listeners.length === 0) continue;
      const { type } = consumer;
      ownersByHandler.set(type, [...(ownersByHandler.get(type) ?? []), ...handlerOwners]);
    }
    if (this.sagaStarts.length > 0) this.trackSagaCommands();
    for (const [{ name }, owners] of ownersByHandler) {
      if (new Set(owners.map(({ namespace }) => namespace)).size === owners.length) continue;
      this.logger.warn(
        `${name} receives each event more than once, from the subscriptions ${formatNames(owners)}. ` +
          'Provide it in one module, and name it in the handlers option of one subscription',
      );
    }
  }

  private trackSagaCommands(): void {
    const providers = this.discoveryService.getProviders();
    for (const eventBus of new Set(providers.map(({ instance }): unknown => instance))) {
      if (!(eventBus instanceof EventBus)) continue;
      this.sagaCommands.track(eventBus);
      // Nest may destroy the bus first. Its sagas would then miss events whose position is saved.
      const endSagas = eventBus.onModuleDestroy.bind(eventBus);
      Object.assign(eventBus, { onModuleDestroy: () => this.stop().then(endSagas) });
    }
  }

  private async stopOnce(): Promise<void> {
    await Promise.all(this.registrations.map(({ subscription }) => subscription.stop()));
    await this.sagaCommands.waitUntilIdle(sagaCommandsWaitMsMax);
    const unfinished = this.sagaCommands.describeUnfinished();
    if (unfinished !== null) this.logger.error(unfinished);
  }

  /**
   * Returns the subscriptions of other namespaces that use a handler because they have none of their
   * own.
   */
  private findBorrowers(
    handler: EventConsumer,
    consumers: readonly EventConsumer[],
  ): readonly Registration[] {
    const owners = this.findOwners(handler);
    if (handler.listeners.length === 0 || owners.some((owner) => isNamedBy(owner, handler)))
      return [];
    const active = consumers.filter(({ listeners, sagas }) => listeners.length + sagas.length > 0);
    const candidates = this.registrations.filter(
      ({ module, namespace, options }) =>
        options.handlers === undefined &&
        owners.every((owner) => owner.namespace !== namespace) &&
        !active.some(({ importedModules }) => importedModules.includes(module)),
    );
    const borrowers = chooseOnePerNamespace(
      candidates.filter((each) => !active.some((other) => this.findOwners(other).includes(each))),
    );
    for (const candidate of candidates) {
      const verb = borrowers.includes(candidate) ? 'also receives' : 'does not receive';
      this.logger.warn(
        `${handler.type.name} ${verb} the events of subscription ${candidate.options.name}, whose ` +
          'module has no handlers. Name it in the handlers option of each subscription that it needs',
      );
    }
    return borrowers;
  }

  private checkHandlersOptions(consumers: readonly EventConsumer[]): void {
    for (const { options } of this.registrations) {
      for (const handler of options.handlers ?? []) {
        if (consumers.some((consumer) => isProviderOf(consumer, handler))) continue;
        throw new Error(
          `the handlers option of subscription ${options.name} names ${handler.name}, which is ` +
            'not a provider with @EventsHandler or @Saga',
        );
      }
    }
  }

  private findOwners(consumer: EventConsumer): readonly Registration[] {
    const all = this.registrations;
    const naming = all.filter((each) => isNamedBy(each, consumer));
    const imported = all.filter(({ module }) => consumer.importedModules.includes(module));
    const owners = [naming, imported].find(({ length }) => length > 0) ?? all;
    // Subscriptions with one name may share a checkpoint. Each would then skip the events that the
    // other has handled, so they need the same handlers.
    return all.filter((each) => owners.some((owner) => mayShareCheckpoint(owner, each)));
  }
}

const isProviderOf = ({ type, token }: EventConsumer, handler: unknown): boolean =>
  type === handler || token === handler;

const isNamedBy = ({ options }: Registration, consumer: EventConsumer): boolean =>
  options.handlers?.some((handler) => isProviderOf(consumer, handler)) ?? false;

const mayShareCheckpoint = (a: Registration, b: Registration): boolean =>
  a.options.name === b.options.name && a.namespace === b.namespace;

const formatNames = (registrations: readonly Registration[]): string =>
  registrations.map(({ options }) => options.name).join(', ');

/** Prefers a subscription with transactions, because the instances share its checkpoint. */
function chooseOnePerNamespace(owners: readonly Registration[]): readonly Registration[] {
  const shared = owners.filter(({ options }) => options.checkpoints.transaction !== undefined);
  return owners.filter((owner) => {
    const chosen = [...shared, ...owners].find(({ namespace }) => namespace === owner.namespace);
    return chosen !== undefined && mayShareCheckpoint(chosen, owner);
  });
}
