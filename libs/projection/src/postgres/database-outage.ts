/**
 * Tells the outages of PostgreSQL from other errors. An error such as ECONNREFUSED or "No space left on
 * device" does not say where it arose, so `PgDatabase` marks the errors that pass through it.
 */
import { classifySqlError, DatabaseUnusableError, sqlStateOf } from './sql-database.js';

const marked = new WeakSet<Error>();

export function markAndRethrow(error: unknown): never {
  if (error instanceof Error) marked.add(error);
  throw error;
}

/** True if PostgreSQL or the connection to it has failed, and a later attempt may succeed. */
export const isDatabaseOutage = (error: unknown): boolean =>
  error instanceof Error && marked.has(error) && classifySqlError(error) === 'unavailable';

/**
 * Names PostgreSQL in the text of an outage. The code with which the text begins stays first, because
 * programs may test for it. A lock or a timeout concerns one statement, and keeps its text.
 */
export function nameOutageIn(text: string, error: unknown): string {
  if (/^(40|55|57014)/.test(sqlStateOf(error) ?? '')) return text;
  return text.replace(/^([0-9A-Z_]+: )?/, `$&${describeOutage(error)}: `);
}

function describeOutage(error: unknown): string {
  if (error instanceof DatabaseUnusableError) return 'PostgreSQL is unusable';
  const code = sqlStateOf(error);
  if (code === null) return 'the connection to PostgreSQL failed';
  if (code === '53100') return 'the disk of PostgreSQL is full';
  return code === '53300' ? 'PostgreSQL is out of connections' : 'PostgreSQL reports an error';
}
