/**
 * Lets an editor resolve `@metad/client` and `@metad/server` in an example whose packages are not
 * installed. An example's `tsconfig.json` must also work outside the repository, so it cannot use
 * the root's `paths`. It lists this module's folder in `typeRoots` instead, where TypeScript looks
 * for a package only if it is not installed.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { repository } from './package.mjs';

/** TypeScript 7 compiles a package with the application unless its path contains `node_modules`. */
const packages = join(repository, 'dist/source-types/node_modules');

/** Writes a declaration file for each alias of a library, which re-exports the library's source. */
export function writeSourceTypes() {
  const { compilerOptions } = JSON.parse(readFileSync(join(repository, 'tsconfig.json'), 'utf8'));
  for (const [alias, [source]] of Object.entries(compilerOptions.paths)) {
    if (alias.endsWith('*')) continue;
    const folder = join(packages, alias);
    const specifier = relative(folder, join(repository, source)).replace(/ts$/, 'js');
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'index.d.ts'), `export * from '${specifier}';\n`);
    writeFileSync(join(folder, 'package.json'), '{ "type": "module", "types": "index.d.ts" }');
  }
}
