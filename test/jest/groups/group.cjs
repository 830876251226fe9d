/**
 * Jest loads every module again for each file, which takes several times as long as the unit tests
 * themselves. A group therefore loads half of the unit suites into one file. Each suite becomes a
 * `describe` block with the name of its file, so a failure names that file.
 */
const { join, relative } = require('node:path');
const { listSuites, root } = require('../suites.cjs');

/** This suite mostly waits for a cluster, so it runs beside the groups. */
const UNGROUPED = join(root, 'test/integration/main-job.spec.ts');

const groupCount = 2;

function loadGroup(index, { afterAll, describe, jest }) {
  const suites = listSuites().unit.filter((path) => path !== UNGROUPED);
  for (const path of suites.filter((_, at) => at % groupCount === index)) {
    describe(relative(root, path), () => {
      require(path);
      afterAll(() => void jest.restoreAllMocks().useRealTimers());
    });
  }
}

module.exports = { loadGroup, UNGROUPED };
