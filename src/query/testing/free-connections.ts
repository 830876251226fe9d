import type { Shares } from '../../limits/shares.js';

/** Connections to the tables for whoever wants one. */
export const freeConnections: Pick<Shares, 'during'> = { during: (_namespace, work) => work() };
