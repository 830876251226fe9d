import type { Logger } from '../common/logger.js';

export const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const;

/**
 * Exits on a stop signal while a node that has opened nothing yet waits for `step`. The signals need
 * a handler, because they have no default action in the first process of a container.
 */
export async function exitOnSignalDuring<T>(step: Promise<T>, logger: Logger): Promise<T> {
  const exit = (reason: NodeJS.Signals): void => {
    logger.info({ reason, exitCode: 0 }, 'stopped');
    process.exit(0);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, exit);
  try {
    return await step;
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, exit);
  }
}
