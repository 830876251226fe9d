import { existsSync, readFileSync } from 'node:fs';

/**
 * Returns the version in the nearest package.json above this file, wherever the build has placed
 * the file.
 */
export function readPackageVersion(): string {
  let folder = new URL('.', import.meta.url);
  while (!existsSync(new URL('package.json', folder)) && folder.pathname !== '/') {
    folder = new URL('..', folder);
  }
  const text = readFileSync(new URL('package.json', folder), 'utf8');
  return (JSON.parse(text) as { version: string }).version;
}
