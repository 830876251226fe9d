/** Says which suites belong to each project of jest.config.mjs. */
const { readdirSync } = require('node:fs');
const { join } = require('node:path');

const root = join(__dirname, '../..');

const ROOTS = ['src', 'libs', 'tools', 'test', 'examples', 'benchmark'];

/** Matches the absolute paths of the system suites. All other suites are unit suites. */
const SYSTEM_SUITE = new RegExp(
  `(^${root.replace(/\W/g, '\\$&')}/(test/system|examples)/.*|\\.system|\\.long)\\.spec\\.ts$`,
);

const suitesIn = (folder) =>
  readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return entry.name === 'node_modules' ? [] : suitesIn(path);
    return path.endsWith('.spec.ts') ? [path] : [];
  });

function listSuites() {
  const all = ROOTS.flatMap((folder) => suitesIn(join(root, folder))).sort();
  return {
    unit: all.filter((path) => !SYSTEM_SUITE.test(path)),
    system: all.filter((path) => SYSTEM_SUITE.test(path)),
  };
}

module.exports = { listSuites, root, ROOTS, SYSTEM_SUITE };
