import { join } from 'node:path';
import { compile } from './compile.mjs';
import { about, repository } from './package.mjs';

/** The entry points of the server library: the `exports` of package.json that have types. */
export const libraryExports = Object.fromEntries(
  Object.entries(about.exports).filter(([, target]) => target.types !== undefined),
);

/** Writes the type declarations of the server library into `dist` of the package in `folder`. */
export function emitDeclarations(folder) {
  const entries = Object.values(libraryExports).map(({ types }) =>
    types.replace(/^\.\/dist\/(.*)\.d\.ts$/, '$1.ts'),
  );
  compile({ entries, rootDir: repository, outDir: join(folder, 'dist'), typesOnly: true });
}
