/**
 * Returns the age of the latest backup, given the result of `newestBackupTime`. The age is infinite
 * if there is no backup, and NaN, which exceeds no limit, if it is unknown.
 */
export function backupAgeMs(until: number | null, now: number): number {
  if (until === null) return Number.NaN;
  return until === 0 ? Infinity : Math.max(0, now - until);
}
