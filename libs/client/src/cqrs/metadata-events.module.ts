import { randomUUID } from 'node:crypto';
import {
  Global,
  Inject,
  Module,
  type DynamicModule,
  type FactoryProvider,
  type ModuleMetadata,
  type OnApplicationBootstrap,
  type OnModuleDestroy,
} from '@nestjs/common';
import { DiscoveryModule } from '@nestjs/core';
import type { MetadClient } from '../metad-client.js';
import { METADATA_CLIENT } from '../nest/index.js';
import type { EventSubscription, EventSubscriptionOptions } from './event-subscription.js';
import { EventSubscriptions } from './event-subscriptions.js';
import { SubscriptionRegistry } from './subscription-registry.js';

export interface MetadataEventsAsyncOptions {
  readonly imports?: NonNullable<ModuleMetadata['imports']>;
  readonly inject?: FactoryProvider['inject'];
  readonly useFactory: (
    ...dependencies: never[]
  ) => EventSubscriptionOptions | Promise<EventSubscriptionOptions>;
}

const OPTIONS = Symbol('EventSubscriptionOptions');
const MODULE_ID = Symbol('MetadataEventsModuleId');

/** Provides what all subscriptions of an application share. */
@Global()
@Module({
  imports: [DiscoveryModule],
  providers: [SubscriptionRegistry, EventSubscriptions],
  exports: [SubscriptionRegistry, EventSubscriptions],
})
class EventSubscriptionsModule {}

/**
 * Delivers committed events to the application's `@EventsHandler` classes, from startup to shutdown. The
 * module calls the handlers itself, because Nest's `EventBus` does not await handlers and discards their
 * errors. Each call gets its own copy of the event.
 */
@Module({})
export class MetadataEventsModule implements OnApplicationBootstrap, OnModuleDestroy {
  private readonly subscription: EventSubscription;

  constructor(
    @Inject(METADATA_CLIENT) client: MetadClient,
    @Inject(OPTIONS) options: EventSubscriptionOptions,
    @Inject(SubscriptionRegistry) private readonly subscriptionRegistry: SubscriptionRegistry,
  ) {
    this.subscription = subscriptionRegistry.register(this, client, options);
  }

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
      imports: [...imports, EventSubscriptionsModule],
      // Nest 10 merges dynamic modules whose definitions look alike, so each gets a unique value.
      providers: [options, { provide: MODULE_ID, useValue: randomUUID() }],
    };
  }

  onApplicationBootstrap(): void {
    // This hook must not wait, because the hook of `CqrsModule` may run after it.
    void this.subscriptionRegistry.start(this.subscription);
  }

  /**
   * Stops the subscriptions before Nest closes the application's connections. On a signal such
   * as SIGTERM, Nest calls this hook only if the application has called
   * `app.enableShutdownHooks()`.
   */
  async onModuleDestroy(): Promise<void> {
    await this.subscriptionRegistry.stop();
  }
}
