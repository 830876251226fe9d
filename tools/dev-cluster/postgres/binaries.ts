import { existsSync, readdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { canRunProgram } from '../process/can-run-program.js';
import { unprivilegedUser } from './unprivileged-user.js';

/** PostgreSQL is not installed. The message says how to get it. */
export class NoPostgres extends Error {}

/** Returns the first folder in `folders` that contains a working `postgres` executable. */
export const installedPostgres = (
  folders: readonly string[] = usualFolders(),
): string | undefined =>
  folders.find((bin) => canRunProgram(join(bin, 'postgres'), unprivilegedUser()));

/** Like `installedPostgres`, but rejects with `NoPostgres` if there is no such folder. */
export async function findPostgres(folders?: readonly string[]): Promise<string> {
  const found = installedPostgres(folders);
  if (found !== undefined) return found;
  throw new NoPostgres(
    'PostgreSQL is not installed: install it (apt-get install postgresql, brew install ' +
      'postgresql), or set DATABASE_URL to a server',
  );
}

/**
 * Returns the cache folder for programs from conda-forge. For root it is in /var/cache, because
 * other users cannot enter root's home directory.
 */
export function downloadedBinariesCacheDirectory(): string {
  const own = process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache');
  return join(process.getuid?.() === 0 ? '/var/cache' : own, 'metad');
}

function usualFolders(): string[] {
  const onPath = (process.env['PATH'] ?? '').split(':').filter((folder) => folder !== '');
  const homebrew = ['/opt/homebrew/opt', '/usr/local/opt'].flatMap(versionsIn);
  // Also search the cache folder, where earlier releases of metad installed PostgreSQL. Databases
  // created with that installation still need the same major version.
  const cached = join(downloadedBinariesCacheDirectory(), 'postgresql', 'bin');
  return [...versionsIn('/usr/lib/postgresql'), ...onPath, ...homebrew, cached];
}

/**
 * Lists the PostgreSQL `bin` folders under `root`, newest version first. Debian names versions like
 * `18`, and Homebrew like `postgresql@18`.
 */
function versionsIn(root: string): string[] {
  const names = existsSync(root) ? readdirSync(root) : [];
  return names
    .filter((name) => /^(postgresql@)?\d+$/.test(name))
    .sort((a, b) => b.localeCompare(a, 'en', { numeric: true }))
    .map((name) => join(root, name, 'bin'));
}
