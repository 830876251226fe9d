import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { selectSuites, SUITES_BY_FOLDER } from './affected-suites.js';

const backup = 'test/system/backup.spec.ts';
const restore = 'test/system/restore.spec.ts';
const verbs = 'test/system/cli-verbs.spec.ts';
const start = 'test/system/node-start.spec.ts';
const example = 'examples/own-kinds/own-kinds.spec.ts';
const seconds = new Map(
  Object.entries({ [backup]: 10, [restore]: 30, [verbs]: 20, [start]: 5, [example]: 9 }),
);

describe('the system suites for a change', () => {
  it.each([
    ['src/backup/create/make-backup.ts', [backup, restore]],
    [restore, [restore]],
    ['test/system/cli-verbs/nodes.ts', [verbs]],
    ['examples/own-kinds/src/pool.ts', [example]],
    ['src/app.module.ts', [start]],
    ['src/backup/manifest.spec.ts', []],
    ['CHANGELOG.md', []],
  ])('are found for %s', (file, selected) => {
    expect(selectSuites([file], seconds, Infinity)).toEqual({ selected, omitted: [] });
  });

  it('prefer changed suites, and name those for which there is no time', () => {
    expect(selectSuites(['src/backup/manifest.ts', restore], seconds, 35)).toEqual({
      selected: [restore],
      omitted: [backup],
    });
  });

  it.each(['src', 'libs', 'tools'])('are listed for every folder of %s', (parent) => {
    const folders = readdirSync(join(import.meta.dirname, '../..', parent), { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => `${parent}/${name}/`);
    const listed = Object.keys(SUITES_BY_FOLDER).filter((path) => path.startsWith(`${parent}/`));
    expect(listed.sort()).toEqual(folders.sort());
  });
});
