/** Returns true if a projection's rows depend only on the current records. */
export const holdsCurrentRecords = (projection: string): boolean => projection !== 'history';

/** Maximum number of jobs that one request starts. */
export const groupJobsMax = 32;
