import { existsSync, readFileSync } from 'node:fs';
import { parseJson } from '@metad/foundation';

/** Reads a file of this package, whose folder is the nearest one with a package.json above this module. */
export function readPackageFile(path: string): string {
  let folder = new URL('.', import.meta.url);
  while (!existsSync(new URL('package.json', folder)) && folder.pathname !== '/') {
    folder = new URL('..', folder);
  }
  return readFileSync(new URL(path, folder), 'utf8');
}

export const readPackageVersion = (): string =>
  (parseJson(readPackageFile('package.json')) as { version: string }).version;
