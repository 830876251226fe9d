import { Module, type MiddlewareConsumer, type NestModule } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import type { Configuration } from '@metad/settings/configuration.js';
import { AdminModule } from '../admin/admin.module.js';
import { OpenIdProvider } from '../auth/oidc/open-id-provider.js';
import { CommonModule } from '../common/common.module.js';
import type { Logger } from '../common/logger.js';
import { NODE_CONFIGURATION_TOKEN, LOGGER } from '../common/tokens.js';
import { ClusterStateModule } from '../consensus/state/cluster-state.module.js';
import { WatchModule } from '../watch/watch.module.js';
import { ApiController } from './api.controller.js';
import { ErrorFilter } from './error.filter.js';
import { OpenApiController } from './openapi/openapi.controller.js';
import { RawBodyMiddleware } from './raw-body.middleware.js';
import { WatchStreamController } from './watch-stream.controller.js';

/**
 * Creates the client for the configured OpenID provider, or returns null if there is none. The
 * provider's discovery document is fetched in the background.
 */
function createOpenIdProvider({ http }: Configuration, logger: Logger): OpenIdProvider | null {
  if (http.openId === null) return null;
  const provider = new OpenIdProvider(http.openId, (reason) => {
    if (reason === null) logger.info('the OpenID provider is reachable again');
    else
      logger.warn({ reason }, 'failed to query the OpenID provider; its cached keys remain valid');
  });
  void provider.refresh();
  return provider;
}

/**
 * The HTTP API. Its controllers use the same command bus, query bus and services as the NATS
 * controllers.
 */
@Module({
  imports: [AdminModule, ClusterStateModule, CommonModule, WatchModule],
  controllers: [ApiController, WatchStreamController, OpenApiController],
  providers: [
    { provide: APP_FILTER, useClass: ErrorFilter },
    {
      provide: OpenIdProvider,
      inject: [NODE_CONFIGURATION_TOKEN, LOGGER],
      useFactory: createOpenIdProvider,
    },
  ],
  exports: [OpenIdProvider],
})
export class HttpModule implements NestModule {
  configure(consumer: MiddlewareConsumer): void {
    consumer.apply(RawBodyMiddleware).forRoutes(ApiController);
  }
}
