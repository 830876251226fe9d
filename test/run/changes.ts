import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { changedDependencies, type LockedPackages } from './lock-file.js';

/** The gate reads no more commits than this. Far fewer are enough to spend its budget. */
const commitsMax = 200;

const LOCK_FILE = 'package-lock.json';
/** These packages compile or run every suite, although no suite imports them. */
const TOOLCHAIN = ['@nestjs/cli', '@swc/cli', '@swc/core', '@swc/jest', 'jest'];

const linesOf = (output: string): string[] => output.split('\n').filter(Boolean);

const git = (cwd: string, ...args: string[]): string =>
  execFileSync('git', ['-c', 'core.quotePath=false', ...args], {
    cwd,
    encoding: 'utf8',
    maxBuffer: 2 ** 26,
  });

/** Reads the lock file of a commit, or of the working tree for null. A missing file has no entries. */
function readLockFile(cwd: string, commit: string | null): LockedPackages {
  const [path, object] = [join(cwd, LOCK_FILE), `${commit}:${LOCK_FILE}`];
  const exists =
    commit === null
      ? existsSync(path)
      : spawnSync('git', ['cat-file', '-e', object], { cwd }).status === 0;
  if (!exists) return {};
  const text = commit === null ? readFileSync(path, 'utf8') : git(cwd, 'show', object);
  return (JSON.parse(text) as { packages: LockedPackages }).packages;
}

/**
 * Returns the files that load one of the packages, with `import`, `require` or `createRequire`.
 * For a package of the toolchain, these are all suites.
 */
function findImporters(cwd: string, names: readonly string[]): string[] {
  if (names.length === 0) return [];
  if (names.some((name) => TOOLCHAIN.includes(name)))
    return linesOf(git(cwd, 'ls-files', '*.spec.ts'));
  const pattern = `(from |import |(import|[rR]equire|resolve|\\))\\()'(${names.join('|')})['/]`;
  const files = ['*.ts', '*.tsx', '*.mjs', '*.cjs', '*.js'];
  const args = ['-c', 'core.quotePath=false', 'grep', '-lE', pattern, '--', ...files];
  const { status, stdout, stderr } = spawnSync('git', args, { cwd, encoding: 'utf8' });
  // The status is 1 if nothing matches.
  if (status !== 0 && status !== 1) throw new Error(`git grep failed: ${stderr}`);
  return linesOf(stdout);
}

/** Returns the folder of each direct dependency that differs, and the files that import one. */
export function pathsAffectedBy(
  cwd: string,
  before: LockedPackages,
  after: LockedPackages,
): string[] {
  const names = changedDependencies(before, after);
  return [...names.map((name) => `node_modules/${name}`), ...findImporters(cwd, names)];
}

/** Adds the paths that a change of the lock file affects. `commit` is null for uncommitted files. */
function withDependents(cwd: string, commit: string | null, files: string[]): string[] {
  if (!files.includes(LOCK_FILE)) return files;
  const before = readLockFile(cwd, commit === null ? 'HEAD' : `${commit}^`);
  return [...files, ...pathsAffectedBy(cwd, before, readLockFile(cwd, commit))];
}

/**
 * Returns the files of each change, newest first: the uncommitted files, and then those of each commit
 * that `since` does not contain. A folder without a git history has no changes.
 */
export function readChanges(cwd: string, since: string | null): string[][] {
  if (spawnSync('git', ['rev-parse', 'HEAD'], { cwd }).status !== 0) return [];
  // With renames, git would not name the folder that a file has left.
  const names = ['--name-only', '--no-renames'];
  const uncommitted =
    git(cwd, 'diff', ...names, 'HEAD', '--') +
    git(cwd, 'ls-files', '--others', '--exclude-standard');
  const range = since === null ? [`--max-count=${commitsMax}`, 'HEAD'] : [`${since}..HEAD`];
  const log = git(cwd, 'log', ...names, '--topo-order', '--format=%x00%H', ...range, '--');
  const commits = log.split('\0').slice(1).map(linesOf);
  return [
    withDependents(cwd, null, linesOf(uncommitted)),
    ...commits.map(([commit = '', ...files]) => withDependents(cwd, commit, files)),
  ];
}
