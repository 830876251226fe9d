import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { findPostgres, NoPostgres } from '../postgres/binaries.js';
import type { LaunchOptions } from './launch-options.js';

/** A database that the launcher can start. Its files are in the subfolder of the same name. */
type Database = Exclude<LaunchOptions['database'], 'auto'>;

interface DatabaseChoice {
  readonly database: Database;
  /** Why PGlite is used although it was not requested. */
  readonly reason: string | null;
  /** The database that is not used, if the data folder has files of it. */
  readonly other: Database | null;
}

/**
 * Prefers PostgreSQL, except in a data folder that has only been used with PGlite. Installing
 * PostgreSQL must not hide the audit rows and the user's tables, which the log cannot rebuild.
 */
export async function chooseDatabase(
  { database: requested, dataDir }: Pick<LaunchOptions, 'database' | 'dataDir'>,
  find: () => Promise<string> = findPostgres,
): Promise<DatabaseChoice> {
  const hasFiles = (database: Database): boolean => existsSync(join(dataDir, database));
  const choose = (database: Database, reason: string | null = null): DatabaseChoice => {
    const other = database === 'pglite' ? 'postgres' : 'pglite';
    return { database, reason, other: hasFiles(other) ? other : null };
  };
  if (requested === 'pglite') return choose('pglite');
  try {
    await find();
  } catch (error) {
    if (requested === 'postgres' || !(error instanceof NoPostgres)) throw error;
    return choose('pglite', 'PostgreSQL is not installed');
  }
  if (requested === 'auto' && hasFiles('pglite') && !hasFiles('postgres')) {
    return choose('pglite', 'as before; --database postgres switches to PostgreSQL');
  }
  return choose('postgres');
}
