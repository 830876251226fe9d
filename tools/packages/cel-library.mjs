/**
 * Bundles the CEL library with its dependencies. The library takes `@bufbuild/protobuf` as a peer, so an
 * installed copy would use the application's version of it, and replicas could compute different results.
 */
import { join } from 'node:path';
import { build } from 'esbuild';
import { repository } from './package.mjs';

const CEL_FILE = 'cel-1.cjs';

/** Writes the library into `folder`, and returns the result of esbuild. */
export const bundleCel = (folder) =>
  build({
    entryPoints: ['cel-1'],
    outfile: join(folder, CEL_FILE),
    bundle: true,
    platform: 'node',
    target: 'node20.15',
    absWorkingDir: repository,
    legalComments: 'none',
    metafile: true,
    logLevel: 'error',
  });

/** Makes the text of the module `cel-library` load the bundle in its own folder. */
export function withBundledCel(text) {
  if (!text.includes("('cel-1')")) throw new Error('the module no longer requires cel-1');
  return text.replace("('cel-1')", `('./${CEL_FILE}')`);
}
