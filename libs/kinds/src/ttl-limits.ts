/** The shortest time to live of a record or an ownership. */
export const MIN_TTL_MS = 100;
/** The longest time to live of a record or an ownership: 30 days. */
export const MAX_TTL_MS = 30 * 24 * 3_600_000;
