import type { Random } from '@metad/foundation';
import type { MetadError } from '@metad/contract';

export interface BackoffOptions {
  readonly baseMs: number;
  readonly capMs: number;
}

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
  const ceiling = Math.min(options.capMs, options.baseMs * 2 ** Math.min(attempt - 1, 16));
  return retryAfterMs + random.fraction() * ceiling;
}

/** Returns the delay that an error asks for, or zero. */
export const retryAfterMsOf = ({ details: { retryAfterMs } }: MetadError): number =>
  typeof retryAfterMs === 'number' && retryAfterMs > 0 ? retryAfterMs : 0;
