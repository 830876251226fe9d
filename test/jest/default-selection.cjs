/**
 * Jest's `filter`, which it calls with the selected files of each project. If no path has narrowed the
 * selection, the unit suites run in their groups, and the long suites do not run. Otherwise each
 * selected suite runs alone.
 */
const { UNGROUPED } = require('./groups/group.cjs');
const { listSuites } = require('./suites.cjs');

const isGroup = (path) => path.endsWith('.group.cjs');
const isLong = (path) => /\.(long|machine)\.spec\.ts$/.test(path);

function select(paths) {
  const { unit, system } = listSuites();
  const selected = new Set(paths);
  const hasAll = (suites) => suites.every((path) => selected.has(path));
  if (hasAll(system)) return paths.filter((path) => !isLong(path));
  if (hasAll(unit) && paths.some(isGroup)) return [...paths.filter(isGroup), UNGROUPED];
  return paths.filter((path) => !isGroup(path));
}

module.exports = (paths) => ({ filtered: select(paths) });
