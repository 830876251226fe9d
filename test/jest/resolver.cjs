/** Resolves this repository's imports to TypeScript sources and to the bundled packages. */
const { existsSync } = require('node:fs');
const { join, resolve, sep } = require('node:path');
const { findInstalledFile, findInstallingProject, usesInstalled } = require('./installed.cjs');
const { BUNDLED, bundleFolder, isInBundledPackage, libraries, root } = require('./modules.cjs');

module.exports = (specifier, options) => {
  const { basedir, defaultResolver } = options;
  // Other code, such as the build of a release, keeps its own dependencies.
  const isOurs = `${basedir}${sep}`.startsWith(root + sep) && !basedir.includes('node_modules');
  if (!isOurs) return defaultResolver(specifier, options);
  if (usesInstalled) return resolveInstalled(specifier, options);
  return resolveOwnImport(specifier, basedir) ?? defaultResolver(specifier, options);
};

function resolveInstalled(specifier, options) {
  const { basedir, defaultResolver } = options;
  const isPackage = /^[@\w]/.test(specifier) && !libraries.has(specifier);
  const project = isPackage ? findInstallingProject(specifier, basedir) : undefined;
  if (project !== undefined) return defaultResolver(specifier, { ...options, basedir: project });
  const file = resolveOwnImport(specifier, basedir) ?? defaultResolver(specifier, options);
  return (file.endsWith('.ts') && findInstalledFile(file, basedir)) || file;
}

function resolveOwnImport(specifier, basedir) {
  if (specifier.startsWith('.') && specifier.endsWith('.js')) {
    const source = resolve(basedir, specifier.replace(/js$/, 'ts'));
    return existsSync(source) ? source : undefined;
  }
  if (!isInBundledPackage(specifier)) return libraries.get(specifier);
  if (BUNDLED.includes(specifier)) return join(bundleFolder, `${specifier}.mjs`);
  // Jest replaces the message of a resolver's error with "Cannot find module".
  const message = `${specifier} would load a second copy of its package; list it in test/jest/modules.cjs`;
  console.error(message);
  throw new Error(message);
}
