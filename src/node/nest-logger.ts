import { inspect } from 'node:util';
import type { LoggerService } from '@nestjs/common';
import type { Level } from 'pino';
import type { Logger } from '../common/logger.js';

/** The contexts in which Nest reports the progress of its own startup. */
const STARTUP_CONTEXT =
  /^(Nest(Factory|Application|Microservice)|InstanceLoader|RoutesResolver|RouterExplorer)$/;
const STACK_FRAME = /\n\s+at /;

/**
 * Adapts the node's logger for Nest and for the `Logger` of an application's modules. Nest passes a
 * message, then any number of values such as an error or its stack, and last the logger's context.
 */
export function createNestLogger(logger: Logger): LoggerService {
  const at =
    (level: Level) =>
    (message: unknown, ...values: unknown[]): void => {
      const last = values.at(-1);
      const context = typeof last === 'string' && !STACK_FRAME.test(last) ? last : undefined;
      if (context !== undefined) values.pop();
      const err = [message, ...values].find((value) => value instanceof Error);
      const details = values
        .filter((value) => value !== undefined && value !== err && value !== err?.stack)
        .map(formatValue);
      const isStartup = level === 'info' && STARTUP_CONTEXT.test(context ?? '');
      logger[isStartup ? 'debug' : level](
        { context, err, ...(details.length > 0 && { details }) },
        message instanceof Error ? message.message : formatValue(message),
      );
    };
  return {
    verbose: at('trace'),
    debug: at('debug'),
    log: at('info'),
    warn: at('warn'),
    error: at('error'),
    fatal: at('fatal'),
  };
}

const formatValue = (value: unknown): string =>
  typeof value === 'string' ? value : inspect(value, { breakLength: Infinity });
