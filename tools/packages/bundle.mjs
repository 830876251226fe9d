/**
 * Last step of the build: bundles the server and its dependencies into a few files, which load in
 * half the time of the original two thousand and use less memory. `dist/src/main.js` starts the
 * bundle. Applications import `dist/src/index.js`, which is not bundled, because they must share
 * one copy of NestJS with metad.
 *
 * `bundle.mjs <program> <folder>` bundles a test's own server into `<folder>/main.js` instead.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { build } from 'esbuild';
import { collectLicences } from './licences.mjs';
import { repository } from './package.mjs';

const built = join(repository, 'dist/src');
const [program, folder = built] = process.argv.slice(2);
const target = join(folder, 'bundled');

/** Entry point of the bundle, equivalent to `src/main.ts`. */
const MAIN = `import { enableSourceMappedTraces } from '${join(repository, 'tools/packages/traces.mjs')}';
import { serve } from './serve.js';
enableSourceMappedTraces();
await serve();`;

/**
 * Packages that are not bundled: `@node-rs/crc32` has native code, `reflect-metadata` must be
 * loaded only once, TypeORM loads `pg` itself, and OpenTelemetry and the AWS SDK are rarely used.
 */
const EXTERNAL_PACKAGES = [
  '@node-rs/crc32',
  'reflect-metadata',
  'pg',
  '@opentelemetry/*',
  '@aws-sdk/*',
];

const BANNER = `import { createRequire as requireFrom } from 'node:module';
const require = requireFrom(import.meta.url);`;

/**
 * An empty source map for third-party code, so that stack traces show its positions in the bundle.
 */
const UNMAPPED = Buffer.from('{"version":3,"sources":["others"],"mappings":"AAAA"}');

const parts = {
  name: 'parts',
  setup({ onLoad, onResolve, resolve }) {
    // Dependencies import optional drivers that may not be installed. Mark such imports as
    // external, so that they fail only if they are executed, and not during the build.
    onResolve({ filter: /^[^./]/ }, async ({ path, pluginData, importer, ...how }) => {
      if (pluginData === parts || !importer.includes('node_modules')) return undefined;
      const { errors } = await resolve(path, { importer, ...how, pluginData: parts });
      return errors.length > 0 ? { path, external: true } : undefined;
    });
    onLoad({ filter: /node_modules.*\.[cm]?js$/ }, ({ path }) => ({
      contents: `${readFileSync(path, 'utf8')}
//# sourceMappingURL=data:application/json;base64,${UNMAPPED.toString('base64')}`,
    }));
    // Rewrite `import.meta` so that paths relative to a module still resolve from the bundle's
    // location.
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

/**
 * With `keepNames`, esbuild calls this helper for every class and every named function. Nest and
 * TypeORM need the names of classes. Naming an arrow function, however, is a slow property
 * definition each time the closure is created, which happens several times per request.
 */
const NAME_HELPER = 'var __name=(target,value)=>__defProp(';

/** Makes the naming helper skip arrow and async functions, which have no `prototype`. */
function skipNamingOfClosures({ outputs }) {
  const files = Object.keys(outputs).map((path) => join(repository, path));
  const file = files.find((path) => readFileSync(path, 'utf8').includes(NAME_HELPER));
  if (file === undefined) throw new Error(`no file of the bundle contains "${NAME_HELPER}"`);
  const skipping = NAME_HELPER.replace('=>', '=>!target.prototype?target:');
  writeFileSync(file, readFileSync(file, 'utf8').replace(NAME_HELPER, skipping));
}

rmSync(target, { recursive: true, force: true });
const { metafile } = await build({
  stdin: program
    ? { contents: readFileSync(program), resolveDir: dirname(program) }
    : { contents: MAIN, resolveDir: built },
  outdir: target,
  entryNames: 'main',
  bundle: true,
  splitting: true,
  format: 'esm',
  platform: 'node',
  target: 'node20.15',
  absWorkingDir: repository,
  metafile: true,
  external: EXTERNAL_PACKAGES,
  minifyWhitespace: true,
  keepNames: true,
  legalComments: 'none',
  logLevel: 'error',
  sourcemap: 'external',
  sourcesContent: false,
  banner: { js: BANNER },
  plugins: [parts],
});
skipNamingOfClosures(metafile);
writeFileSync(join(target, 'THIRD-PARTY.txt'), collectLicences(metafile));
writeFileSync(join(folder, 'main.js'), `import 'reflect-metadata';\nimport './bundled/main.js';\n`);
