/** How much history each user partition keeps. The stricter limit applies. */
export interface RetentionPolicy {
  /** History is removed once the partition has aged this many milliseconds since it was written. */
  readonly keepMs: number | null;
  /** Maximum number of log entries after a partition's horizon. */
  readonly maxEntries: number | null;
}

/** A retention policy with the number of the change that set it. */
export interface RevisedRetentionPolicy extends RetentionPolicy {
  /** Rises with every change of the policy. Revision 0 is the default policy. */
  readonly revision: number;
}

/** The default policy, which removes no history. */
export const KEEP_FOREVER: RetentionPolicy = { keepMs: null, maxEntries: null };

/** The smallest values that a retention policy may have. */
export const RETENTION_MINIMUMS = { keepMs: 8_000, maxEntries: 100 } as const;
