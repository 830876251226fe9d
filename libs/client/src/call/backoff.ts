import { backoffMs, type Random, type BackoffOptions } from '@metad/foundation';
import type { MetadError } from '@metad/contract';

/**
 * Returns the delay before retry number `attempt` (1 is the first retry). The delay is the
 * `retryAfterMs` that the server asked for, plus exponential backoff with full jitter, so that
 * clients that failed together do not retry together.
 */
export function retryBackoffMs(
  options: BackoffOptions,
  attempt: number,
  random: Random,
  retryAfterMs: number,
): number {
  return retryAfterMs + backoffMs(options, attempt - 1, { share: 1, random });
}

/** Returns the delay that an error asks for, or zero. */
export const retryAfterMsOf = ({ details: { retryAfterMs } }: MetadError): number =>
  typeof retryAfterMs === 'number' && retryAfterMs > 0 ? retryAfterMs : 0;
