import { Inject, Injectable, Logger, type OnModuleInit } from '@nestjs/common';
import { DiscoveryService, ModuleRef } from '@nestjs/core';
import type { MetadClient } from '../metad-client.js';
import {
  discoverEventConsumers,
  type EventConsumer,
  type EventListener,
} from './event-listeners.js';
import { EventSubscription, type EventSubscriptionOptions } from './event-subscription.js';
import { SagaInput } from './saga-input.js';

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

  constructor(
    @Inject(DiscoveryService) private readonly discoveryService: DiscoveryService,
    @Inject(ModuleRef) private readonly moduleRef: ModuleRef,
  ) {}

  register(
    module: object,
    client: MetadClient,
    options: EventSubscriptionOptions,
  ): EventSubscription {
    const { namespace = client.namespace } = options;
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
      for (const [event, listener] of consumer.listeners) {
        for (const { listeners } of owners) {
          listeners.set(event, [...(listeners.get(event) ?? []), listener]);
        }
      }
      for (const property of consumer.sagas) {
        const input = new SagaInput(consumer.instance, property);
        this.sagaStarts.push(input.started);
        for (const { sagas } of chooseOnePerNamespace(owners)) sagas.push(input);
      }
      if (consumer.listeners.length === 0) continue;
      const { type } = consumer;
      ownersByHandler.set(type, [...(ownersByHandler.get(type) ?? []), ...owners]);
    }
    for (const [{ name }, owners] of ownersByHandler) {
      if (new Set(owners.map(({ namespace }) => namespace)).size === owners.length) continue;
      this.logger.warn(
        `${name} receives each event more than once, from the subscriptions ${formatNames(owners)}. ` +
          'Provide it in one module, and name it in the handlers option of one subscription',
      );
    }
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
    const naming = all.filter(({ options }) =>
      options.handlers?.some((handler) => isProviderOf(consumer, handler)),
    );
    const imported = all.filter(({ module }) => consumer.importedModules.includes(module));
    const owners = [naming, imported].find(({ length }) => length > 0) ?? all;
    // Subscriptions with one name may share a checkpoint. Each would then skip the events that the
    // other has handled, so they need the same handlers.
    return all.filter((each) => owners.some((owner) => mayShareCheckpoint(owner, each)));
  }
}

const isProviderOf = ({ type, token }: EventConsumer, handler: unknown): boolean =>
  type === handler || token === handler;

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
