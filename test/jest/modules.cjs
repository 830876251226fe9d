/** The files that Jest loads for this repository's libraries and for bundled packages. */
const { createHash } = require('node:crypto');
const { readFileSync } = require('node:fs');
const { createRequire } = require('node:module');
const { join } = require('node:path');
const { paths } = require('../../tsconfig.json').compilerOptions;

const root = join(__dirname, '../..');

/** The entry file of each library, by import name. */
const libraries = new Map(
  Object.entries(paths)
    .filter(([name]) => !name.endsWith('*'))
    .map(([name, [path]]) => [name, join(root, path)]),
);

/** The entry points of the packages that `bundle-packages.mjs` bundles. */
const BUNDLED = [
  '@nestjs/common',
  '@nestjs/core',
  '@nestjs/cqrs',
  '@nestjs/microservices',
  '@nestjs/platform-express',
  '@nestjs/terminus',
  '@nestjs/testing',
  '@nestjs/typeorm',
  'fast-check',
  'rxjs',
  'zod',
];

const packageOf = (specifier) => /^(@[^/]+\/)?[^/]*/.exec(specifier)[0];
const bundledPackages = new Set(BUNDLED.map(packageOf));
const isInBundledPackage = (specifier) => bundledPackages.has(packageOf(specifier));

const hash = createHash('sha256').update(BUNDLED.join());
for (const input of ['../../package-lock.json', 'bundle-packages.mjs', 'fast-check.mjs']) {
  hash.update(readFileSync(join(__dirname, input)));
}
const bundleFolder = join(root, 'node_modules/.cache/metad-jest', hash.digest('hex').slice(0, 16));

/** Loads one of Jest's own packages, which are not direct dependencies of this repository. */
const fromJest = createRequire(createRequire(require.resolve('jest')).resolve('@jest/core'));

module.exports = {
  BUNDLED,
  bundleFolder,
  fromJest,
  isInBundledPackage,
  libraries,
  packageOf,
  root,
};
