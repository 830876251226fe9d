import type { NodeShares } from '../../limits/node-shares.js';

/** Limits that grant a database connection to every query. */
export const freeConnections = {
  open: () => ({ during: (_namespace: string, work: () => unknown) => work() }),
} as unknown as NodeShares;
