import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import filter from './default-selection.cjs';
import installedSuites from './installed/suites.json';
import { listSuites, root } from './suites.cjs';

const { unit, system } = listSuites();
const groups = ['first', 'second'].map((name) => join(root, `test/jest/groups/${name}.group.cjs`));

it('runs all unit suites in their groups', () => {
  expect(filter([...unit, ...groups]).filtered).toEqual([
    ...groups,
    join(root, 'test/integration/main-job.spec.ts'),
  ]);
});

it('runs each unit suite alone if a path has left out a suite or the groups', () => {
  expect(filter([...unit.slice(1), ...groups]).filtered).toEqual(unit.slice(1));
  expect(filter(unit).filtered).toEqual(unit);
});

it('runs long suites only if a path has selected them', () => {
  const { filtered } = filter(system);
  expect(filtered).toContain(join(root, 'test/tidy.system.spec.ts'));
  expect(filtered.filter((path) => /\.(long|machine)\./.test(path))).toEqual([]);
  expect(filter(system.slice(1)).filtered).toEqual(system.slice(1));
});

it('has every suite that is listed for the installed packages', () => {
  expect(installedSuites.filter((path) => !existsSync(join(root, path)))).toEqual([]);
});
