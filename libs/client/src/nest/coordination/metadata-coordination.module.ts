import {
  Inject,
  Logger,
  Module,
  type OnApplicationBootstrap,
  type OnModuleDestroy,
} from '@nestjs/common';
import { DiscoveryModule, DiscoveryService, MetadataScanner } from '@nestjs/core';
import { describeProvider } from '@metad/foundation';
import type { MetadClient } from '../../metad-client.js';
import { formatRecordName } from '../../reconcile/record-keys.js';
import { METADATA_CLIENT } from '../client-token.js';
import { handlerStartersOf, type RunningHandler } from './decorators.js';
import { ReconcilerRegistry } from './reconciler-registry.js';
import { reconcilerStarterOf } from './reconciler.decorator.js';

/** A decorated method or class. */
interface Decorated {
  readonly name: string;
  readonly start: (
    onError: (error: Error, id?: string, namespace?: string) => void,
  ) => RunningHandler;
}

/**
 * Runs the methods that are decorated with `@OnElected` or `@ShardHandler`, and the providers that
 * are decorated with `@Reconciler`, from the start of the application until its shutdown.
 */
@Module({
  imports: [DiscoveryModule],
  providers: [ReconcilerRegistry],
  exports: [ReconcilerRegistry],
})
/** They start in `onApplicationBootstrap`, which fails if an option is invalid. */
export class MetadataCoordinationModule implements OnApplicationBootstrap, OnModuleDestroy {
  private readonly running: RunningHandler[] = [];

  constructor(
    @Inject(METADATA_CLIENT) private readonly client: MetadClient,
    @Inject(DiscoveryService) private readonly discovery: DiscoveryService,
    @Inject(MetadataScanner) private readonly scanner: MetadataScanner,
    @Inject(ReconcilerRegistry) private readonly reconcilerRegistry: ReconcilerRegistry,
  ) {}

  async onApplicationBootstrap(): Promise<void> {
    for (const { name, start, isSingleton } of this.findDecorated()) {
      const logger = new Logger(name);
      const logError = ({ message, stack }: Error, id?: string, namespace?: string): void =>
        logger.error(
          id === undefined ? message : `${formatRecordName({ id, namespace })}: ${message}`,
          stack,
        );
      try {
        if (!isSingleton) throw new Error('the class must not be request-scoped or transient');
        this.running.push(start(logError));
      } catch (cause) {
        await this.onModuleDestroy();
        throw new Error(`cannot start ${name}: ${(cause as Error).message}`, { cause });
      }
    }
  }

  /**
   * Stops the handlers and hands their work over. Nest closes the metad client and database
   * connections in a later phase of the shutdown, so a stopping handler can still use them.
   */
  async onModuleDestroy(): Promise<void> {
    await Promise.all(this.running.splice(0).map((each) => each.close()));
  }

  /** `isSingleton` is true if Nest creates the provider once, and not per request or consumer. */
  private *findDecorated(): Generator<Decorated & { readonly isSingleton: boolean }> {
    // A provider that has aliases (`useExisting`) is listed several times.
    const seen = new Set<object>();
    for (const wrapper of [...this.discovery.getProviders(), ...this.discovery.getControllers()]) {
      const { instance: provider, isSingleton } = describeProvider(wrapper);
      if (typeof provider !== 'object' || provider === null || seen.has(provider)) continue;
      seen.add(provider);
      for (const decorated of this.decoratedIn(provider)) yield { ...decorated, isSingleton };
    }
  }

  private *decoratedIn(provider: object): Generator<Decorated> {
    const { client } = this;
    const prototype = Object.getPrototypeOf(provider) as object;
    const methods = provider as Record<string, (argument: object) => unknown>;
    for (const method of this.scanner.getAllMethodNames(prototype)) {
      const handler = async (argument: object) => void (await methods[method]?.(argument));
      for (const start of handlerStartersOf(prototype, method)) {
        yield {
          name: `${provider.constructor.name}.${method}`,
          start: (onError) => start({ client, provider, handler, onError }),
        };
      }
    }
    const startReconciler = reconcilerStarterOf(provider);
    if (startReconciler === undefined) return;
    yield {
      name: provider.constructor.name,
      start: (onError) => {
        const reconciler = startReconciler(client, provider, onError);
        this.reconcilerRegistry.add(provider, reconciler);
        return reconciler;
      },
    };
  }
}
