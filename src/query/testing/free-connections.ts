import type { NamespaceLimiters } from '../../limits/node-shares.js';

/** Limits that grant a database connection to every query. */
export const unlimitedConnections = {
  open: () => ({ during: (_namespace: string, work: () => unknown) => work() }),
} as unknown as NamespaceLimiters;
