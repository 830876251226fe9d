import { z } from 'zod';
import { LOG_LEVELS } from '../config/configuration.js';
import type { Logger } from '../common/logger.js';
import { changes, NOTHING, reads, type AdminRouter } from './admin-router.js';

/** How much this node says, until the next start, which reads METAD_LOG_LEVEL. */
export function registerLogLevelVerbs(router: AdminRouter, logger: Pick<Logger, 'level'>): void {
  router.register('log-level', {
    show: reads(NOTHING, () => ({ level: logger.level })),
    set: changes(z.strictObject({ level: z.enum(LOG_LEVELS) }), ({ level }) => {
      const before = logger.level;
      logger.level = level;
      return { level, before };
    }),
  });
}
