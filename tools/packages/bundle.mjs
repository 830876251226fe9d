/**
 * Last step of the build: replaces `main.js` of the server and of metactl with scripts that start
 * their bundles. Applications import `dist/src/index.js`, which is not bundled, because they must
 * share one copy of NestJS with metad. Only its CEL library is. The step also writes the folder of `source-types.mjs`.
 * The programs start fastest on the version of Node that built them.
 *
 * `bundle.mjs <program> <folder>` bundles a test's own server into `<folder>/main.js` instead. That
 * program must not use `await` at its top level.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleProgram } from './bundle-program.mjs';
import { bundleCel, withBundledCel } from './cel-library.mjs';
import { repository } from './package.mjs';
import { writeSourceTypes } from './source-types.mjs';

const built = join(repository, 'dist/src');
const [program, folder = built] = process.argv.slice(2);

/** `warmUp` runs as much of a node's start as needs no broker, database or data directory. */
const SERVER = `import { runMetad } from './serve.js';
export const run = ${program ? `() => import(${JSON.stringify(program)})` : 'runMetad'};
export async function warmUp() {
  const { main } = await import('./program.js');
  await main(['config', 'print'], {});
  await main(['schema', 'print'], {});
  const { NestFactory } = await import('@nestjs/core');
  const application = await NestFactory.create(class EmptyModule {}, { logger: false });
  await application.init();
  await application.close();
  (await import('../libs/kinds/src/rules/expressions/cel-library.js')).cel();
}`;

/** The completion script needs every subcommand. Tests call `metactl` many times in one process. */
const METACTL = `import { main, metactl } from '../libs/metactl/src/metactl.js';
export { main as run, metactl };
export async function warmUp() {
  process.argv = ['node', 'metactl', 'completion', 'bash'];
  await metactl();
}`;

const [shebang] = readFileSync(join(repository, 'src/cli/bin/metad.mjs'), 'utf8').split('\n');
const v8Flags = shebang.split(' ').filter((word) => word.startsWith('--'));

if (!program) writeSourceTypes();
await Promise.all([
  bundleProgram({ entry: SERVER, folder, v8Flags }),
  !program && bundleProgram({ entry: METACTL, folder: join(repository, 'dist/libs/metactl/src') }),
]);

// This comes last, so that the bundles above take the library, and its licences, from `node_modules`.
if (!program) {
  const expressions = join(repository, 'dist/libs/kinds/src/rules/expressions');
  const loader = join(expressions, 'cel-library.js');
  await bundleCel(expressions);
  writeFileSync(loader, withBundledCel(readFileSync(loader, 'utf8')));
}
