/**
 * With METAD_TEST_INSTALLED, suites load the product and its dependencies from the projects that
 * `test/run/installations.ts` has created in that folder. Only test code is loaded from here.
 */
const { existsSync } = require('node:fs');
const { join, relative } = require('node:path');
const { packageOf, root } = require('./modules.cjs');

const folder = process.env.METAD_TEST_INSTALLED;

/** Tests in these folders use the server's libraries and dependencies, and all others the client's. */
const SERVER_TESTS = /^(src|libs\/projection|test\/system\/projection)(\/|$)/;

const projectsFor = (basedir) =>
  SERVER_TESTS.test(relative(root, basedir)) ? ['server', 'client'] : ['client', 'server'];

/** Returns the compiled form of a source file, if one of the packages has it. */
function findInstalledFile(source, basedir) {
  const compiled = relative(root, source).replace(/\.ts$/, '.js');
  const paths = { server: compiled, client: relative('libs', compiled) };
  // The server has a copy of the client, but users get the client's own package.
  const projects = compiled.startsWith('libs/client/') ? ['client'] : projectsFor(basedir);
  return projects
    .map((name) => join(folder, name, 'node_modules/@metad', name, 'dist', paths[name]))
    .find(existsSync);
}

/**
 * Returns the project from which a test loads another package, if one has installed it. Tests pass
 * their NATS connections to the server's code, and get the client's version from `nats-library.ts`.
 */
const findInstallingProject = (specifier, basedir) =>
  (specifier.startsWith('@nats-io/') ? ['server'] : projectsFor(basedir))
    .map((name) => join(folder, name))
    .find((project) => existsSync(join(project, 'node_modules', packageOf(specifier))));

module.exports = { findInstalledFile, findInstallingProject, usesInstalled: folder !== undefined };
