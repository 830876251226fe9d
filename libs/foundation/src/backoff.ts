import type { Random } from './random.js';

/** The limits of a delay that doubles with each retry. */
export interface BackoffOptions {
  /** The delay before the first retry. */
  readonly baseMs: number;
  /** The longest delay. */
  readonly capMs: number;
}

/** Shortens a delay at random, so that callers that failed together do not retry together. */
export interface Jitter {
  /** The share of the delay that is random, from 0 to 1. */
  readonly share: number;
  readonly random: Pick<Random, 'fraction'>;
}

/** More doublings would reach infinity, which gives NaN when it is multiplied by a base of zero. */
const doublingsMax = 64;

/**
 * Returns the delay before the next retry. `retries` counts the retries that were already made, so
 * zero gives `baseMs`. The result never exceeds `capMs`.
 */
export function backoffMs(
  { baseMs, capMs }: BackoffOptions,
  retries: number,
  jitter?: Jitter,
): number {
  const delayMs = Math.min(capMs, baseMs * 2 ** Math.min(retries, doublingsMax));
  if (jitter === undefined) return delayMs;
  return delayMs * (1 - jitter.share + jitter.share * jitter.random.fraction());
}
