/** Returns true if a projection's rows depend only on the current records. */
export const holdsCurrentRecords = (projection: string): boolean => projection !== 'history';
