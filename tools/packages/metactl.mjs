/**
 * Builds the `metactl` package: the CLI and its dependencies, bundled as plain JavaScript in one
 * folder. The package has no dependencies, and each subcommand is loaded on demand.
 */
import { readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { build } from 'esbuild';
import { bundleCel, withBundledCel } from './cel-library.mjs';
import { collectLicences } from './licences.mjs';
import { BUNDLE_ALIASES, writePackageFiles, repository } from './package.mjs';

/**
 * Server-only packages that metactl must not depend on. The libraries import them only in code that
 * the bundle omits.
 */
const SERVER_ONLY_PACKAGES = [
  '@nestjs/*',
  'pg',
  'pino',
  'prom-client',
  'reflect-metadata',
  'rxjs',
  'typeorm',
];

const BANNER = `#!/usr/bin/env node
import { createRequire as requireFrom } from 'node:module';
const require = requireFrom(import.meta.url);`;

/** The CEL library is loaded with `require`, which esbuild cannot split off into a chunk. */
const requireBundledCel = {
  name: 'require the bundled CEL library',
  setup({ onLoad }) {
    onLoad({ filter: /cel-library\.ts$/ }, ({ path }) => ({
      contents: withBundledCel(readFileSync(path, 'utf8')),
      loader: 'ts',
    }));
  },
};

/**
 * Writes the metactl package into `target`. Throws if the bundle imports a package that it does not
 * include.
 */
export async function buildMetactlPackage(target) {
  const { metafile } = await build({
    entryPoints: { metactl: join(repository, 'libs/metactl/src/main.ts') },
    outdir: target,
    outExtension: { '.js': '.mjs' },
    chunkNames: 'parts/[name]-[hash]',
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node20.15',
    tsconfig: join(repository, 'tsconfig.json'),
    absWorkingDir: repository,
    alias: { ...BUNDLE_ALIASES, '@node-rs/crc32': join(repository, 'tools/packages/crc32c.mjs') },
    inject: [join(repository, 'tools/packages/uncaught-errors.mjs')],
    external: SERVER_ONLY_PACKAGES,
    plugins: [requireBundledCel],
    banner: { js: BANNER },
    legalComments: 'none',
    metafile: true,
    logLevel: 'error',
  });
  Object.assign(metafile.outputs, (await bundleCel(join(target, 'parts'))).metafile.outputs);
  const outputs = Object.values(metafile.outputs).flatMap(({ imports }) => imports);
  const missing = outputs.filter(({ external, path }) => external && !isBuiltin(path));
  if (missing.length > 0) {
    throw new Error(
      `the metactl bundle imports server-only packages: ${missing.map(({ path }) => path)}`,
    );
  }
  writePackageFiles(target, {
    name: 'metactl',
    description: 'Command-line tool for metad: records, nodes, partitions and backups',
    bin: { metactl: 'metactl.mjs' },
    files: ['metactl.mjs', 'parts', 'THIRD-PARTY.txt'],
    texts: {
      'README.md': readFileSync(join(repository, 'docs/reference/metactl.md'), 'utf8'),
      'THIRD-PARTY.txt': collectLicences(metafile),
    },
    // The server's range is that of its dependencies, which this package lacks.
    engines: { node: '>=20.15' },
  });
}
