/**
 * Makes the suites load the product and its dependencies from the projects in the folder
 * METAD_TEST_INSTALLED. Only test code is loaded from this checkout.
 */
const { existsSync } = require('node:fs');
const { join, relative, sep } = require('node:path');
const { root } = require('../suites.cjs');

const packageOf = (specifier) => /^(@[^/]+\/)?[^/]*/.exec(specifier)[0];
const projectNamed = (name) => join(process.env.METAD_TEST_INSTALLED, name);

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
    .map((name) => join(projectNamed(name), 'node_modules/@metad', name, 'dist', paths[name]))
    .find(existsSync);
}

/**
 * Returns the project from which a test loads another package, if one has installed it. Tests pass
 * their NATS connections to the server's code, and get the client's version from `nats-library.ts`.
 */
const findInstallingProject = (specifier, basedir) =>
  (specifier.startsWith('@nats-io/') ? ['server'] : projectsFor(basedir))
    .map(projectNamed)
    .find((project) => existsSync(join(project, 'node_modules', packageOf(specifier))));

module.exports = (specifier, options) => {
  const { basedir, defaultResolver } = options;
  // Other code keeps its own dependencies, and Jest finds its own files before the installation.
  const isOurs = `${basedir}${sep}`.startsWith(root + sep) && !basedir.includes('node_modules');
  if (!isOurs || !process.env.METAD_TEST_INSTALLED) return defaultResolver(specifier, options);
  const project = /^[@\w]/.test(specifier) && findInstallingProject(specifier, basedir);
  if (project) return defaultResolver(specifier, { ...options, basedir: project });
  const file = defaultResolver(specifier, options);
  return (file.endsWith('.ts') && findInstalledFile(file, basedir)) || file;
};
