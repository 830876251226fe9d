// Every replay evaluates expressions again, so the version of this library is part of the log format.
// A version that changes any result or cost gets the alias `cel-2`, and `cel-1` stays.
import { createRequire } from 'node:module';
import type * as Cel from 'cel-1';

export type SyntaxNode = ReturnType<typeof Cel.parse>['expr'];

/** The library is optional only in the client's package. */
export class MissingLibraryError extends Error {}

let library: typeof Cel | undefined;

/** Loads the CEL library on first use. Deciders are synchronous, so they cannot use `import()`. */
export function cel(): typeof Cel {
  try {
    return (library ??= createRequire(import.meta.url)('cel-1') as typeof Cel);
  } catch (cause) {
    if ((cause as { code?: unknown }).code !== 'MODULE_NOT_FOUND') throw cause;
    throw new MissingLibraryError(
      'a kind with expressions needs the CEL library; run: ' +
        'npm install --save-dev --save-exact cel-1@npm:@bufbuild/cel@0.6.2',
      { cause },
    );
  }
}
