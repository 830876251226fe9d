import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { describeWith } from '../../fixtures/needs.js';
import { buildRelease, missingHistory } from '../../fixtures/releases.js';

// Tests the fixture that builds releases, on a repository with one tiny commit.

const missingGit = spawnSync('git', ['--version']).status === 0 ? null : 'git is not installed';

const buildScript = `
  const fs = require('node:fs');
  fs.appendFileSync('../../builds.log', 'built\\n');
  if (fs.existsSync('../../fail')) throw new Error('the compiler failed');
  fs.copyFileSync('source.txt', 'built.txt');
`;

describeWith(missingGit, 'buildRelease', () => {
  let folder: string;
  let repository: string;
  let cache: string;
  let commit: string;

  const build = () => buildRelease(commit, { repository, cache });
  const builds = () => readFileSync(join(folder, 'builds.log'), 'utf8').match(/built/g)?.length;
  const git = (...args: string[]) =>
    execFileSync('git', args, { cwd: repository, encoding: 'utf8' }).trim();

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'metad-release-build-'));
    repository = join(folder, 'repository');
    cache = join(folder, 'cache');
    mkdirSync(repository);
    const files = {
      'package.json': JSON.stringify({
        name: 'tiny',
        scripts: { build: 'node build.cjs', prepare: 'node build.cjs' },
      }),
      'package-lock.json': JSON.stringify({ lockfileVersion: 3, packages: { '': {} } }),
      'build.cjs': buildScript,
      'source.txt': 'released',
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(repository, name), text);
    git('init', '--quiet');
    git('add', '.');
    git('config', 'user.name', 'test');
    git('config', 'user.email', 'test@example.org');
    git('commit', '--quiet', '--no-gpg-sign', '--message', 'Release');
    commit = git('rev-parse', 'HEAD');
    writeFileSync(join(repository, 'source.txt'), 'changed after the release');
  });

  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  it('builds the committed files once for concurrent and later callers', async () => {
    const [first, second] = await Promise.all([build(), build()]);
    expect(second).toEqual(first);
    expect(await build()).toEqual(first);
    expect(readFileSync(join(first.root, 'built.txt'), 'utf8')).toBe('released');
    expect(builds()).toBe(1);
  });

  it('reports a failed build and caches nothing', async () => {
    writeFileSync(join(folder, 'fail'), '');
    await expect(build()).rejects.toThrow(/the compiler failed/);
    expect(readdirSync(cache)).toEqual([]);
  });

  it('removes the lock and the files that a killed process left', async () => {
    const { pid } = spawnSync(process.execPath, ['--version']);
    mkdirSync(join(cache, `${commit}.staging-${pid}-abcdef`), { recursive: true });
    symlinkSync(String(pid), join(cache, `${commit}.lock`));
    const { root } = await build();
    expect(existsSync(join(root, 'built.txt'))).toBe(true);
    expect(readdirSync(cache)).toEqual([commit]);
  });

  it('gives a reason to skip where the history lacks the commit', () => {
    expect(missingHistory(commit, repository)).toBeNull();
    expect(missingHistory('1'.repeat(40), repository)).toMatch(/does not contain 11111111/);
    rmSync(join(repository, '.git'), { recursive: true });
    expect(missingHistory(commit, repository)).toMatch(/use a full clone/);
  });
});
