/** Starts a compiled program. This file is plain JavaScript and has no dependencies. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/**
 * Runs `program`, a path below `dist`. In a source checkout, first installs dependencies and
 * updates the build. If `when` is 'if missing', this happens only if the program has not been built
 * yet. An installed package is never modified.
 */
export async function run(program, when) {
  const file = join(root, 'dist', program);
  try {
    if (when === 'always' || !existsSync(file)) await ensureBuilt(file);
  } catch (error) {
    process.stderr.write(`metad: ${error.message}\n`);
    process.exitCode = 1;
    return;
  }
  process.setSourceMapsEnabled(true);
  await import(pathToFileURL(file).href);
}

async function ensureBuilt(file) {
  const isSourceCheckout = existsSync(join(root, 'nest-cli.json'));
  if (isSourceCheckout) {
    const { prepare } = await import('./prepare.mjs');
    prepare();
  } else if (!existsSync(file)) {
    throw new Error(
      `this installation has no build: ${file} is missing.\n` +
        'The "prepare" script builds metad when npm packs it or installs it from git. Uninstall ' +
        'metad and install it again without --ignore-scripts, or install a tarball from "npm pack".',
    );
  }
}
