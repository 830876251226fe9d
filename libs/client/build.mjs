/**
 * Builds the published client package when `npm pack` runs. Compiles the entry points that
 * `package.json` lists under `exports`, and the libraries that they use, into `dist/` with type
 * declarations.
 *
 * The output is CommonJS only, like the NATS client, and both `import` and `require` can load it.
 * An application that uses both therefore still gets a single `MetadError` class.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { compile } from '../../tools/packages/compile.mjs';
import { findImportedPackages } from '../../tools/packages/imported-packages.mjs';

const here = dirname(fileURLToPath(import.meta.url));
const outDir = join(here, 'dist');
const { exports, dependencies, peerDependencies } = JSON.parse(
  readFileSync(join(here, 'package.json'), 'utf8'),
);
const entries = Object.entries(exports).flatMap(([name, path]) => {
  if (name === './package.json') return [];
  const [, entry] = /^\.\/dist\/(.*)\.js$/.exec(path) ?? [];
  if (entry === undefined)
    throw new Error(`package.json export ${name} must be a single .js file under ./dist/`);
  return [`${entry}.ts`];
});

rmSync(outDir, { recursive: true, force: true });
compile({ entries, rootDir: dirname(here), outDir, isCommonJs: true });
writeFileSync(join(outDir, 'package.json'), '{ "type": "commonjs" }\n');

// The manifest is written by hand, because its ranges are wider than those of the server.
const declared = Object.keys({ ...dependencies, ...peerDependencies }).sort();
const imported = findImportedPackages(here);
if (declared.join() !== imported.join()) {
  throw new Error(
    `package.json declares ${declared.join(', ')}, but the client imports ${imported.join(', ')}`,
  );
}
