import type { NamespaceLimiters } from '../../limits/namespace-limiters.js';

/** Limits that grant a database connection to every query. */
export const unlimitedConnections = {
  open: () => ({ during: (_namespace: string, work: () => unknown) => work() }),
} as unknown as NamespaceLimiters;
