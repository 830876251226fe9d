import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { affectedSuites, SUITES_BY_FOLDER } from './affected-suites.js';

const backup = 'test/system/backup/backup.core.spec.ts';
const restore = 'test/system/backup/restore/restore.spec.ts';
const verbs = 'test/system/cli/verbs.spec.ts';
const start = 'test/system/node/start.core.spec.ts';
const example = 'examples/own-kinds/own-kinds.spec.ts';
const suites = [backup, restore, verbs, start, example];

describe('the system suites for a change', () => {
  it.each([
    ['src/backup/create/make-backup.ts', [backup, restore]],
    [restore, [restore]],
    ['test/system/cli/verbs/nodes.ts', [verbs]],
    ['examples/own-kinds/src/pool.ts', [example]],
    ['src/app.module.ts', [start]],
    ['src/backup/manifest.spec.ts', []],
    ['CHANGELOG.md', []],
  ])('are found for %s', (file, affected) => {
    expect(affectedSuites([file], suites)).toEqual(affected);
  });

  it('are each named once', () => {
    expect(affectedSuites([restore, 'src/backup/manifest.ts'], suites)).toEqual([backup, restore]);
  });

  it.each(['src', 'libs', 'tools'])('are listed for every folder of %s', (parent) => {
    const folders = readdirSync(join(import.meta.dirname, '../..', parent), { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => `${parent}/${name}/`);
    const listed = Object.keys(SUITES_BY_FOLDER).filter((path) => path.startsWith(`${parent}/`));
    expect(listed.sort()).toEqual(folders.sort());
  });
});
