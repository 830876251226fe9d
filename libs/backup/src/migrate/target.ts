import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve, sep } from 'node:path';
import { checkRestoreTarget } from '../restore/new-directory.js';
import { MigrationError } from './migration-error.js';

/**
 * Throws unless `directory` can become the new data directory without any write to an old one.
 * Changes nothing.
 */
export async function checkMigrationTarget(
  directory: string,
  sources: readonly string[],
): Promise<void> {
  const target = resolveLinks(directory);
  for (const source of sources) {
    const old = resolveLinks(source);
    if (!contains(old, target) && !contains(target, old)) continue;
    throw new MigrationError(
      `the new data directory ${directory} overlaps the old directory ${source}: ` +
        'choose a separate directory with --data-dir',
    );
  }
  await checkRestoreTarget(directory);
}

const contains = (outer: string, inner: string): boolean =>
  join(inner, sep).startsWith(join(outer, sep));

/** Returns the absolute path without symbolic links. The end of the path need not exist. */
function resolveLinks(path: string): string {
  if (existsSync(path)) return realpathSync.native(path);
  const absolute = resolve(path);
  return join(resolveLinks(dirname(absolute)), basename(absolute));
}
