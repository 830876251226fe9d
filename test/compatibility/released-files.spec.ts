import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { FEATURE_LEVELS } from '@metad/state-machine';
import { MIGRATIONS } from '../../migrations/index.js';
import { releases } from '../fixtures/releases.js';
import { createUnreleased, releasedLevel } from './released-files.js';

// `released-files.sha256` is the output of `sha256sum` for the golden files and SQL migrations of all
// releases. A release appends its new files. An existing line never changes.

const root = join(import.meta.dirname, '../..');
const read = (path: string) => readFileSync(join(root, path));
const lines = String(read('test/compatibility/released-files.sha256')).trim().split('\n');
const paths = lines.map((line) => line.split('  ')[1]);

it('keeps every released golden file and SQL migration unchanged', () => {
  const checksumOf = (path: string) => createHash('sha256').update(read(path)).digest('hex');
  expect(paths.map((path) => `${checksumOf(path)}  ${path}`)).toEqual(lines);
});

it('has a checksum for every golden file that is not named after an unreleased level', () => {
  const folder = 'test/compatibility/golden';
  const released = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => Number(/level-(\d+)/.exec(name)?.[1] ?? 0) <= releasedLevel)
    .map((name) => `${folder}/${name}`)
    .filter((path) => statSync(join(root, path)).isFile());
  expect(released.sort()).toEqual(paths.filter((path) => path.startsWith(folder)).sort());
});

it('runs the released SQL migrations before all others', () => {
  const released = paths.flatMap((path) => /^migrations\/(\d+)/.exec(path)?.[1] ?? []);
  // TypeORM orders migrations by the timestamp at the end of their names.
  const timestamps = MIGRATIONS.map(({ name }) => name.slice(-13)).sort();
  expect(timestamps.slice(0, released.length)).toEqual(released);
});

it('generates a golden file only if it is missing and its level is unreleased', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'metad-golden-'));
  const path = join(folder, 'golden.json');
  try {
    await expect(createUnreleased(path, releasedLevel, () => 'new')).rejects.toThrow(/restore it/);
    expect(existsSync(path)).toBe(false);
    await createUnreleased(path, releasedLevel + 1, () => 'first');
    await createUnreleased(path, releasedLevel + 1, () => 'second');
    expect(readFileSync(path, 'utf8')).toBe('first');
  } finally {
    rmSync(folder, { recursive: true });
  }
});

const changelog = String(read('CHANGELOG.md'));
const [newest, ...otherHeadings] = changelog.match(/(?<=^## ).+/gm);

it('adds no feature level or SQL migration to a version that has a release date', () => {
  const isFrozen =
    releasedLevel === FEATURE_LEVELS.length &&
    paths.filter((path) => path.startsWith('migrations/')).length === MIGRATIONS.length;
  expect(newest).toMatch(isFrozen ? /\((unreleased|[\d-]{10})\)$/ : /\(unreleased\)$/);
});

it('has a changelog for each earlier version in releases.json, and for no other', () => {
  const linked = changelog.match(/(?<=\]\(changelog\/)[\d.]+(?=\.md\))/g).reverse();
  const earlier = releases.map(({ name }) => name).filter((name) => !newest.startsWith(`${name}.`));
  expect(linked).toEqual(earlier);
  expect(otherHeadings).toEqual(['Earlier releases']);
});

it('lists the same releases in the manual as in releases.json', () => {
  const manual = String(read('docs/operations/upgrading.md'));
  const rows = [...manual.matchAll(/^\| ([\d.]+) +\| `(\w+)` +\| (\w+) /gm)];
  expect(rows.map((row) => row.slice(1))).toEqual(
    releases.map(({ name, commit, featureLevel }) => [
      name,
      commit.slice(0, 8),
      String(featureLevel ?? 'None'),
    ]),
  );
});
