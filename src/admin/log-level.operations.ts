import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import { LOG_LEVELS } from '@metad/settings/configuration.js';
import type { Logger } from '../common/logger.js';
import { LOGGER } from '../common/tokens.js';
import {
  MutatingAdminOperation,
  EMPTY_BODY_SCHEMA,
  ReadOnlyAdminOperation,
} from './admin-operation.js';

const setBody = z.strictObject({ level: z.enum(LOG_LEVELS) });

/**
 * Shows and sets the log level of this node. A change lasts until the node restarts, when
 * METAD_LOG_LEVEL applies again.
 */
@Injectable()
export class LogLevelOperations {
  constructor(@Inject(LOGGER) private readonly logger: Pick<Logger, 'level'>) {}

  @ReadOnlyAdminOperation('log-level.show', EMPTY_BODY_SCHEMA)
  show(): object {
    return { level: this.logger.level };
  }

  @MutatingAdminOperation('log-level.set', setBody)
  set({ level }: z.infer<typeof setBody>): object {
    const before = this.logger.level;
    this.logger.level = level;
    return { level, before };
  }
}
