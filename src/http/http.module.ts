import { Module } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { OpenIdProvider } from '../auth/oidc/open-id-provider.js';
import { made } from '../common/made-from.js';
import { CONFIGURATION, LOGGER } from '../common/tokens.js';
import { WatchModule } from '../watch/index.js';
import { ApiController } from './api.controller.js';
import { OpenApiController } from './openapi/openapi.controller.js';
import { UnservedPathFilter } from './unserved-path.filter.js';
import { WatchStreamController } from './watch-stream.controller.js';

/** Null where people have no provider. It is asked at once, and nothing waits for its answer. */
const openIdProvider = made(
  OpenIdProvider,
  { configuration: CONFIGURATION, logger: LOGGER },
  ({ configuration: { http }, logger }) => {
    if (http.openId === null) return null;
    const provider = new OpenIdProvider(http.openId, (reason) => {
      if (reason === null) logger.info('the OpenID provider answers');
      else logger.warn({ reason }, 'the OpenID provider does not answer: known keys stay good');
    });
    void provider.ask();
    return provider;
  },
);

/** The contract over HTTP. */
@Module({
  imports: [WatchModule],
  controllers: [ApiController, WatchStreamController, OpenApiController],
  providers: [{ provide: APP_FILTER, useClass: UnservedPathFilter }, openIdProvider],
  exports: [OpenIdProvider],
})
export class HttpModule {}
