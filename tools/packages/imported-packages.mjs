/** Finds the packages that compiled code needs, from which each manifest gets its dependencies. */
import { readdirSync, readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import ts from 'typescript';
import { about, repository } from './package.mjs';

const { packages: locked } = JSON.parse(
  readFileSync(join(repository, 'package-lock.json'), 'utf8'),
);

function importsOf(file) {
  const text = readFileSync(file, 'utf8').replace(/\S*createRequire\)?\([\w.]+\)\(/g, 'require(');
  return ts
    .preProcessFile(text, true, true)
    .importedFiles.map(({ fileName }) => fileName)
    .filter((name) => !name.startsWith('.') && !isBuiltin(name))
    .map((name) => /^(@[^/]+\/)?[^/]+/.exec(name)[0]);
}

/**
 * Returns the sorted names of the packages that the modules and type declarations in `dist` of a package
 * import. A bundle repeats those modules, and most test kits are not published, so neither counts.
 */
export function findImportedPackages(folder) {
  const dist = join(folder, 'dist');
  const modules = readdirSync(dist, { recursive: true }).filter(
    (path) => /\.(js|d\.ts)$/.test(path) && !/\/bundled\/|^(src|libs)\/(.+\/)?testing\//.test(path),
  );
  return [...new Set(modules.flatMap((path) => importsOf(join(dist, path))))].sort();
}

function requiredPeersOf(name) {
  const { peerDependencies = {}, peerDependenciesMeta = {} } = locked[`node_modules/${name}`];
  return Object.keys(peerDependencies).filter((peer) => !peerDependenciesMeta[peer]?.optional);
}

/**
 * Returns those dependencies of the root package that the package in `folder` imports, and the peers of these
 * packages. Throws if it imports a package that the root package does not depend on.
 */
export function deriveDependencies(folder) {
  const imported = findImportedPackages(folder);
  const undeclared = imported.filter((name) => !(name in about.dependencies));
  if (undeclared.length > 0) {
    throw new Error(`the code imports ${undeclared.join(', ')}; add that to the dependencies`);
  }
  const needed = new Set([...imported, ...imported.flatMap(requiredPeersOf)]);
  return Object.fromEntries(
    Object.entries(about.dependencies).filter(([name]) => needed.has(name)),
  );
}
