/**
 * The last step of a build: puts the program of a node and all that it stands on into a few files,
 * which load in half the time of two thousand, and into less memory. `dist/src/main.js` then starts
 * these. Programs of applications import `dist/src/index.js`, which stays in parts: they and the
 * service must have the same Nest.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { build } from 'esbuild';
import { licencesOf } from './licences.mjs';
import { repository } from './package.mjs';

const built = join(repository, 'dist/src');
const target = join(built, 'bundled');

/** As `src/main.ts` does. */
const MAIN = `import { nameSources } from '${join(repository, 'tools/packages/traces.mjs')}';
import { serve } from './serve.js';
nameSources();
await serve();`;

/** Machine code; what must be there once; what TypeORM finds by itself; what few nodes load. */
const APART = ['@node-rs/crc32', 'reflect-metadata', 'pg', '@opentelemetry/*'];

const BANNER = `import { createRequire as requireFrom } from 'node:module';
const require = requireFrom(import.meta.url);`;

/** A map that says nothing: traces name places in others' code as they are in the bundle. */
const UNMAPPED = Buffer.from('{"version":3,"sources":["others"],"mappings":"AAAA"}');

const parts = {
  name: 'parts',
  setup({ onLoad, onResolve, resolve }) {
    // Drivers that nobody has installed: whoever asks for one learns that it is missing.
    onResolve({ filter: /^[^./]/ }, async ({ path, pluginData, importer, ...how }) => {
      if (pluginData === parts || !importer.includes('node_modules')) return undefined;
      const { errors } = await resolve(path, { importer, ...how, pluginData: parts });
      return errors.length > 0 ? { path, external: true } : undefined;
    });
    onLoad({ filter: /node_modules.*\.[cm]?js$/ }, ({ path }) => ({
      contents: `${readFileSync(path, 'utf8')}
//# sourceMappingURL=data:application/json;base64,${UNMAPPED.toString('base64')}`,
    }));
    // What a module finds by its own place, it finds from the bundle's.
    onLoad({ filter: /dist.(src|libs).*\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8');
      if (!text.includes('import.meta.')) return undefined;
      const own = (to) => JSON.stringify(relative(target, to).replaceAll('\\', '/'));
      return {
        contents: text
          .replaceAll('import.meta.url', `new URL(${own(path)}, import.meta.url).href`)
          .replaceAll('import.meta.dirname', `(import.meta.dirname + '/' + ${own(dirname(path))})`),
      };
    });
  },
};

rmSync(target, { recursive: true, force: true });
const { metafile } = await build({
  stdin: { contents: MAIN, resolveDir: built },
  outdir: target,
  entryNames: 'main',
  bundle: true,
  splitting: true,
  format: 'esm',
  platform: 'node',
  target: 'node20.15',
  absWorkingDir: repository,
  metafile: true,
  external: APART,
  minifyWhitespace: true,
  keepNames: true,
  legalComments: 'none',
  logLevel: 'error',
  sourcemap: 'external',
  sourcesContent: false,
  banner: { js: BANNER },
  plugins: [parts],
});
writeFileSync(join(target, 'THIRD-PARTY.txt'), licencesOf(metafile));
writeFileSync(join(built, 'main.js'), `import 'reflect-metadata';\nimport './bundled/main.js';\n`);
