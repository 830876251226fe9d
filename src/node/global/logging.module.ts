import { Global, Module, type DynamicModule } from '@nestjs/common';
import type { Logger } from '../../common/logger.js';
import { LOGGER } from '../../common/tokens.js';

/** Provides the node's logger. */
@Global()
@Module({})
export class LoggingModule {
  static forRoot(logger: Logger): DynamicModule {
    const providers = [{ provide: LOGGER, useValue: logger }];
    return { module: LoggingModule, providers, exports: [LOGGER] };
  }
}
