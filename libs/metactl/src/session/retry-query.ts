import { ERROR_CODES, MetadError } from '@metad/contract';
import { setTimeout as sleep } from 'node:timers/promises';

/** Maximum number of times that metactl sends one query. */
export const queryAttemptsMax = 10;

/**
 * Time after the first attempt at which retries stop, so that a lasting error is shown promptly.
 */
const retryWindowMs = 3_000;
const retryDelayMs = 100;

/**
 * Sends a query, and sends it again after a retryable error. The broker hands each attempt to a
 * random node, so a query succeeds even if it first reaches a node that is still starting.
 */
export async function retryQuery<T>(
  send: () => Promise<T>,
  now: () => number = () => performance.now(),
  wait: (ms: number) => Promise<unknown> = sleep,
): Promise<T> {
  const lastAttemptAt = now() + retryWindowMs;
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await send();
    } catch (error) {
      const isRetryable = error instanceof MetadError && ERROR_CODES[error.code].retryable;
      if (!isRetryable || attempt === queryAttemptsMax || now() >= lastAttemptAt) throw error;
    }
    await wait(retryDelayMs);
  }
}
