import {
  Inject,
  Logger,
  Module,
  type OnApplicationBootstrap,
  type OnModuleDestroy,
} from '@nestjs/common';
import { DiscoveryModule, DiscoveryService, MetadataScanner } from '@nestjs/core';
import type { MetadClient } from '../../metad-client.js';
import { METADATA_CLIENT } from '../metadata-client.module.js';
import { handlerStartersOf, type HandlerStarter, type RunningHandler } from './decorators.js';

interface DecoratedMethod {
  readonly provider: object;
  readonly method: string;
  /** True if Nest creates the provider once, and not per request or per consumer. */
  readonly isSingleton: boolean;
  readonly start: HandlerStarter;
}

/**
 * Runs the methods that are decorated with `@OnElected` or `@ShardHandler`, from the start of the
 * application until its shutdown.
 */
@Module({ imports: [DiscoveryModule] })
export class MetadataCoordinationModule implements OnApplicationBootstrap, OnModuleDestroy {
  private readonly running: RunningHandler[] = [];

  constructor(
    @Inject(METADATA_CLIENT) private readonly client: MetadClient,
    @Inject(DiscoveryService) private readonly discovery: DiscoveryService,
    @Inject(MetadataScanner) private readonly scanner: MetadataScanner,
  ) {}

  async onApplicationBootstrap(): Promise<void> {
    for (const decorated of this.findDecoratedMethods()) {
      const name = `${decorated.provider.constructor.name}.${decorated.method}`;
      try {
        this.running.push(this.start(decorated, new Logger(name)));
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

  private start(decorated: DecoratedMethod, logger: Logger): RunningHandler {
    const { provider, method, isSingleton, start } = decorated;
    if (!isSingleton) {
      throw new Error('the class must not be request-scoped or transient');
    }
    const methods = provider as Record<string, (argument: object) => unknown>;
    return start({
      client: this.client,
      provider,
      handler: async (argument) => void (await methods[method]?.(argument)),
      onError: (error) => logger.error(error.message, error.stack),
    });
  }

  private *findDecoratedMethods(): Generator<DecoratedMethod> {
    // A provider that has aliases (`useExisting`) is listed several times.
    const seen = new Set<object>();
    for (const wrapper of [...this.discovery.getProviders(), ...this.discovery.getControllers()]) {
      const provider: unknown = wrapper.instance;
      if (typeof provider !== 'object' || provider === null || seen.has(provider)) continue;
      seen.add(provider);
      const prototype = Object.getPrototypeOf(provider) as object;
      const isSingleton = wrapper.isDependencyTreeStatic() && !wrapper.isTransient;
      for (const method of this.scanner.getAllMethodNames(prototype)) {
        for (const start of handlerStartersOf(prototype, method)) {
          yield { provider, method, isSingleton, start };
        }
      }
    }
  }
}
