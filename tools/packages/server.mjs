/**
 * The package `@metad/server`: the root package without `metactl`, made from the current build.
 * Its files and exports are derived from the root package.json, and its dependencies from its imports.
 */
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { emitDeclarations, libraryExports } from './declarations.mjs';
import { deriveDependencies } from './imported-packages.mjs';
import { about, writePackageFiles, repository } from './package.mjs';

const METACTL_FILES = ['src/cli/bin/metactl.mjs', 'dist/libs/metactl'];

/** Writes the package into `target`. `npm pack` applies the exclusions in `files`. */
export function buildServerPackage(target) {
  const files = about.files.filter((path) => path !== 'deploy/systemd');
  const excluded = METACTL_FILES.map((path) => join(repository, path));
  const filter = (path) => !excluded.includes(path);
  for (const path of files.filter((each) => !each.startsWith('!'))) {
    cpSync(join(repository, path), join(target, path), { recursive: true, filter });
  }
  cpSync(join(repository, 'deploy/systemd'), join(target, 'systemd'), { recursive: true });
  emitDeclarations(target);
  writePackageFiles(target, {
    name: '@metad/server',
    description: about.description,
    engines: about.engines,
    bin: { metad: about.bin.metad },
    files: ['systemd', ...files],
    exports: libraryExports,
    dependencies: deriveDependencies(target),
    texts: {
      'README.md': readFileSync(join(repository, 'docs/guides/typescript-rules.md'), 'utf8'),
    },
  });
}
