import {
  Inject,
  Logger,
  Module,
  type DynamicModule,
  type FactoryProvider,
  type ModuleMetadata,
  type OnApplicationBootstrap,
  type OnModuleDestroy,
} from '@nestjs/common';
import { DiscoveryModule, DiscoveryService, ModuleRef } from '@nestjs/core';
import type { MetadClient } from '../metad-client.js';
import { METADATA_CLIENT } from '../nest/index.js';
import { discoverEventListeners } from './event-listeners.js';
import { EventSubscription, type EventSubscriptionOptions } from './event-subscription.js';

export interface MetadataEventsAsyncOptions {
  readonly imports?: NonNullable<ModuleMetadata['imports']>;
  readonly inject?: FactoryProvider['inject'];
  readonly useFactory: (
    ...dependencies: never[]
  ) => EventSubscriptionOptions | Promise<EventSubscriptionOptions>;
}

const OPTIONS = Symbol('EventSubscriptionOptions');

/**
 * Delivers committed events to the application's `@EventsHandler` classes, from startup to
 * shutdown. The module calls the handlers itself, because Nest's `EventBus` does not await handlers
 * and discards their errors.
 */
@Module({})
export class MetadataEventsModule implements OnApplicationBootstrap, OnModuleDestroy {
  private subscription: EventSubscription | null = null;

  constructor(
    @Inject(METADATA_CLIENT) private readonly client: MetadClient,
    @Inject(OPTIONS) private readonly options: EventSubscriptionOptions,
    @Inject(DiscoveryService) private readonly discovery: DiscoveryService,
    @Inject(ModuleRef) private readonly moduleRef: ModuleRef,
  ) {}

  static forRoot(options: EventSubscriptionOptions): DynamicModule {
    return this.forRootAsync({ useFactory: () => options });
  }

  static forRootAsync({
    imports = [],
    inject = [],
    useFactory,
  }: MetadataEventsAsyncOptions): DynamicModule {
    const options: FactoryProvider = { provide: OPTIONS, inject, useFactory };
    return {
      module: MetadataEventsModule,
      imports: [...imports, DiscoveryModule],
      providers: [options],
    };
  }

  onApplicationBootstrap(): void {
    const { client, options, discovery, moduleRef } = this;
    const watched = options.namespace === undefined ? client : client.in(options.namespace);
    const ports = {
      watch: (from: string, signal: AbortSignal) =>
        watched.watch({}, { from, signal, progress: true }),
      listeners: discoverEventListeners(discovery, moduleRef),
      logger: new Logger(MetadataEventsModule.name),
    };
    this.subscription = new EventSubscription(ports, options);
    this.subscription.start();
  }

  /**
   * Stops the event subscription before Nest closes the application's connections. On a signal such
   * as SIGTERM, Nest calls this hook only if the application has called
   * `app.enableShutdownHooks()`.
   */
  async onModuleDestroy(): Promise<void> {
    await this.subscription?.stop();
  }
}
