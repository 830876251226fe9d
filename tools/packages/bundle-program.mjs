/**
 * Bundles a program and its dependencies into one script with saved bytecode. The script loads in a
 * fraction of the time of the original files, and uses less memory.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { build } from 'esbuild';
import { collectLicences } from './licences.mjs';
import { BUNDLE_ALIASES, repository } from './package.mjs';
import { omitUnusedCode } from './unused-code.mjs';

/**
 * Packages that are not bundled: `@node-rs/crc32` has native code, `reflect-metadata` must be
 * loaded only once, TypeORM loads `pg` itself, and the SDKs of OpenTelemetry and AWS are rarely used.
 */
const EXTERNAL_PACKAGES = [
  '@node-rs/crc32',
  'reflect-metadata',
  'pg',
  '@opentelemetry/exporter-trace-otlp-http',
  '@opentelemetry/resources',
  '@opentelemetry/sdk-trace-base',
  '@aws-sdk/*',
];

/**
 * An empty source map for third-party code, so that stack traces show its positions in the bundle.
 */
const UNMAPPED = Buffer.from('{"version":3,"sources":["others"],"mappings":"AAAA"}');

/** esbuild writes ASCII except in regular expressions, and one dependency has such a character. */
const escapeControlCharacters = (text) =>
  text.replace(/[\x80-\x9f]/g, (character) => `\\x${character.charCodeAt(0).toString(16)}`);

const adaptModules = (target) => ({
  name: 'adapt modules',
  setup({ onLoad, onResolve, resolve }) {
    // Dependencies import optional drivers that may not be installed. Mark such imports as
    // external, so that they fail only if they are executed, and not during the build.
    onResolve({ filter: /^[^./]/ }, async ({ path, pluginData, importer, ...how }) => {
      if (pluginData === 'inner' || !importer.includes('node_modules')) return undefined;
      const { errors } = await resolve(path, { importer, ...how, pluginData: 'inner' });
      return errors.length > 0 ? { path, external: true } : undefined;
    });
    onLoad({ filter: /node_modules.*\.[cm]?js$/ }, ({ path }) => ({
      contents: `${escapeControlCharacters(readFileSync(path, 'utf8'))}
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
          // The library stays unevaluated until its first use, which then compiles nothing.
          .replace("createRequire(import.meta.url)('cel-1')", "require('cel-1')")
          .replaceAll('import.meta.url', `new URL(${own(path)}, import.meta.url).href`)
          .replaceAll('import.meta.dirname', `(import.meta.dirname + '/' + ${own(dirname(path))})`),
      };
    });
  },
});

/**
 * With `keepNames`, esbuild calls its helper `__name` for every class and every named function. Nest
 * and TypeORM need the names of classes. Naming a function, however, is a slow property definition
 * each time the closure is created, which happens several times per request. This replacement skips
 * arrow and async functions, which have no `prototype`, and functions that have kept their name.
 */
const NAME_HELPER = `const __name = (target, value) => !target.prototype || target.name === value
  ? target : Object.defineProperty(target, 'name', { value, configurable: true });`;

/** Renames esbuild's own helper. The new name has the same length, so the source map still holds. */
function disableOwnNameHelper(bundleFile) {
  const text = readFileSync(bundleFile, 'utf8');
  if (!text.includes('var __name=')) throw new Error('the bundle lacks the helper __name');
  writeFileSync(bundleFile, text.replace('var __name=', 'var __skip='));
}

function saveBytecode(target, v8Flags) {
  const script = `import('./load-bundle.mjs').then(({ saveBytecode }) => saveBytecode())`;
  // The environment is empty, so that the settings of whoever builds cannot affect the warm-up.
  const options = { cwd: target, env: {}, stdio: ['ignore', 'ignore', 'pipe'] };
  execFileSync(process.execPath, [...v8Flags, '--eval', script], options);
}

/**
 * Writes the bundle into `<folder>/bundled`, and the script that starts it into `<folder>/main.js`.
 * `entry` is the text of a module in `dist/src` that exports the functions `run` and `warmUp`. The
 * bytecode suits this version of Node with `v8Flags`.
 */
export async function bundleProgram({ entry, folder, v8Flags = [] }) {
  const target = join(folder, 'bundled');
  const bundleFile = join(target, 'bundle.cjs');
  rmSync(target, { recursive: true, force: true });
  const { metafile } = await build({
    stdin: { contents: entry, resolveDir: join(repository, 'dist/src') },
    outfile: bundleFile,
    bundle: true,
    // V8 saves the bytecode of functions only for a script, which can neither import nor export.
    format: 'cjs',
    supported: { 'dynamic-import': false },
    define: { 'import.meta': 'importMeta' },
    banner: { js: `(function (module, require, importMeta) { 'use strict'; ${NAME_HELPER}` },
    footer: { js: '})' },
    platform: 'node',
    target: 'node20.15',
    absWorkingDir: repository,
    metafile: true,
    external: EXTERNAL_PACKAGES,
    alias: BUNDLE_ALIASES,
    minifyWhitespace: true,
    keepNames: true,
    legalComments: 'none',
    logLevel: 'error',
    sourcemap: 'external',
    sourcesContent: false,
    plugins: [omitUnusedCode, adaptModules(target)],
  });
  disableOwnNameHelper(bundleFile);
  for (const name of ['load-bundle.mjs', 'traces.mjs', 'source-map.mjs', 'uncaught-errors.mjs']) {
    cpSync(join(import.meta.dirname, name), join(target, name));
  }
  writeFileSync(join(target, 'THIRD-PARTY.txt'), collectLicences(metafile));
  writeFileSync(
    join(folder, 'main.js'),
    `import './bundled/uncaught-errors.mjs';
import { loadBundle } from './bundled/load-bundle.mjs';
await loadBundle().run();
`,
  );
  saveBytecode(target, v8Flags);
}
