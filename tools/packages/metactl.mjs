/**
 * The package `metactl`: the command line and all that it stands on in one folder of plain
 * JavaScript. It depends on nothing, and what a verb does is read when that verb is asked for.
 */
import { readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { build } from 'esbuild';
import { licencesOf } from './licences.mjs';
import { about, packageOf, repository } from './package.mjs';

/** What a node needs, and metactl must not: libraries name it in parts that metactl leaves out. */
const OF_NODES = ['@nestjs/*', 'pg', 'pino', 'prom-client', 'reflect-metadata', 'rxjs', 'typeorm'];

const BANNER = `#!/usr/bin/env node
import { createRequire } from 'node:module';
const require = createRequire(import.meta.url);`;

/** Writes it into `target`. Throws if something would be missing where it is installed. */
export async function metactlPackage(target) {
  const { metafile } = await build({
    entryPoints: { metactl: join(repository, 'src/cli/metactl/main.ts') },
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
    alias: { '@node-rs/crc32': join(repository, 'tools/packages/crc32c.mjs') },
    external: OF_NODES,
    banner: { js: BANNER },
    legalComments: 'none',
    metafile: true,
    logLevel: 'error',
  });
  const outputs = Object.values(metafile.outputs).flatMap(({ imports }) => imports);
  const missing = outputs.filter(({ external, path }) => external && !isBuiltin(path));
  if (missing.length > 0) {
    throw new Error(`metactl needs what it must not: ${missing.map(({ path }) => path)}`);
  }
  packageOf(target, {
    name: 'metactl',
    description: 'The command line of metad: records, nodes, partitions, backups',
    bin: { metactl: 'metactl.mjs' },
    files: ['metactl.mjs', 'parts', 'THIRD-PARTY.txt'],
    texts: {
      'README.md': readFileSync(join(repository, 'docs/reference/metactl.md'), 'utf8'),
      'THIRD-PARTY.txt': licencesOf(metafile),
    },
    engines: about.engines,
  });
}
