/**
 * Returns the age of the latest backup, given the result of `newestBackupTime`. The age is infinite
 * if there is no backup, and NaN, which exceeds no limit, if it is unknown.
 */
export function backupAgeMs(until: number | null, now: number): number {
  if (until === null) return Number.NaN;
  return until === 0 ? Infinity : Math.max(0, now - until);
}

/** The limit without `METAD_BACKUP_MAX_AGE`, which leaves a nightly backup two hours to run late. */
const defaultMaxAgeMs = 26 * 3_600_000;

/**
 * Returns the limit that the latest backup exceeds, or null. `setting` is that of `METAD_BACKUP_MAX_AGE`.
 * The default limit applies only once a backup exists.
 */
export function findExceededBackupMaxAge(
  setting: number | 'none' | null,
  until: number | null,
  now: number,
): number | null {
  if (setting === 'none' || (setting === null && until === 0)) return null;
  const limit = setting ?? defaultMaxAgeMs;
  return backupAgeMs(until, now) > limit ? limit : null;
}
