import type { NamespaceLimiters } from '../../limits/namespace-limiters.js';

/** A test stub for `NamespaceLimiters` that lets every query use a database connection at once. */
export const unlimitedNamespaceLimiters = {
  open: () => ({ during: (_namespace: string, work: () => unknown) => work() }),
} as unknown as NamespaceLimiters;
