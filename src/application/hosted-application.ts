import type { IncomingMessage } from 'node:http';
import type { Type } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import type { NestExpressApplication } from '@nestjs/platform-express';
import type { Request } from 'express';
import type { ApplicationNestComponents } from '../common/extensions.js';
import type { Logger } from '../common/logger.js';
import { waitForPromiseOrTimeout } from '../common/wait-at-most.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { NatsServerStrategy } from '../transport/nats/nats-server.strategy.js';
import { ApplicationNatsServer } from './application-nats-server.js';
import { correctEscapedKeys } from './escaped-keys.js';
import { requireOneCopyOfNest } from './nest-copies.js';
import { API_PATH, findReservedRoutes } from './reserved-routes.js';
import { shareCqrsModule } from './share-cqrs-module.js';

/** Time limit for all shutdown hooks of an application's modules together. */
export const shutdownHooksMsMax = 20_000;

/** Does for the modules that an application passes to `serve()` what its `main.ts` would do. */
export class HostedApplication {
  private modules: ReadonlySet<Type> = new Set();

  constructor(
    private readonly components: ApplicationNestComponents,
    private readonly configuration: Configuration,
    private readonly logger: Logger,
  ) {}

  /** Call this before Nest loads the modules. Throws `DuplicateNestError`. */
  async prepare(program: string): Promise<void> {
    requireOneCopyOfNest(program);
    this.modules = await shareCqrsModule(this.components.imports, this.logger);
  }

  /**
   * Connects the application's controllers to NATS and HTTP. Call this after the authenticator is
   * installed, so that the body of a rejected request is not read.
   */
  connectControllers(app: NestExpressApplication): void {
    if (this.modules.size === 0) return;
    const strategy = new ApplicationNatsServer(app.get(NatsServerStrategy), this.configuration);
    app.connectMicroservice({ strategy }, { inheritAppConfig: true });
    const limit = this.configuration.limits.requestBytesMax;
    app.useBodyParser('json', { limit, type: outsideApi('json') });
    app.use(correctEscapedKeys);
    app.useBodyParser('urlencoded', { limit, type: outsideApi('urlencoded'), extended: true });
    for (const route of findReservedRoutes(app.get(ModulesContainer), this.modules)) {
      this.logger.warn(
        { route },
        'a route of the application will not work, because metad reserves its path',
      );
    }
  }

  /** Waits for Nest's shutdown hooks. Returns false if `closing` fails or does not end in time. */
  async waitForShutdown(closing: Promise<unknown>, timeoutMs: number): Promise<boolean> {
    let failure: object | null = { timeoutMs };
    const closed = closing.then(
      () => (failure = null),
      (err: unknown) => (failure = { err }),
    );
    await waitForPromiseOrTimeout(timeoutMs, closed);
    if (failure === null) return true;
    this.logger.error(failure, "the application's shutdown hooks did not finish");
    return false;
  }
}

/** Selects the requests with a content type, except those whose raw body metad's API reads. */
const outsideApi =
  (contentType: string) =>
  (message: IncomingMessage): boolean => {
    const request = message as Request;
    return !API_PATH.test(request.path) && Boolean(request.is(contentType));
  };
