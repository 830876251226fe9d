/** Resolves this repository's imports to TypeScript sources and to the bundled packages. */
const { existsSync } = require('node:fs');
const { join, resolve, sep } = require('node:path');
const { BUNDLED, bundleFolder, isInBundledPackage, libraries, root } = require('./modules.cjs');

module.exports = (specifier, options) => {
  const { basedir, defaultResolver } = options;
  // Other code, such as the build of a release, keeps its own dependencies.
  const isOurs = `${basedir}${sep}`.startsWith(root + sep) && !basedir.includes('node_modules');
  return (isOurs && resolveOwnImport(specifier, basedir)) || defaultResolver(specifier, options);
};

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
