import { execFileSync, spawnSync } from 'node:child_process';

/** The gate reads no more commits than this. Far fewer are enough to spend its budget. */
const commitsMax = 200;

const filesIn = (output: string): string[] => output.split('\n').filter(Boolean);

/**
 * Returns the files of each change, newest first: the uncommitted files, and then those of each commit
 * that `since` does not contain. A folder without a git history has no changes.
 */
export function readChanges(repository: string, since: string | null): string[][] {
  if (spawnSync('git', ['rev-parse', 'HEAD'], { cwd: repository }).status !== 0) return [];
  const git = (...args: string[]): string =>
    execFileSync('git', ['-c', 'core.quotePath=false', ...args], {
      cwd: repository,
      encoding: 'utf8',
      maxBuffer: 2 ** 26,
    });
  // With renames, git would not name the folder that a file has left.
  const names = ['--name-only', '--no-renames'];
  const uncommitted =
    git('diff', ...names, 'HEAD', '--') + git('ls-files', '--others', '--exclude-standard');
  const range = since === null ? [`--max-count=${commitsMax}`, 'HEAD'] : [`${since}..HEAD`];
  const commits = git('log', ...names, '--topo-order', '--format=%x00', ...range, '--');
  return (uncommitted + commits).split('\0').map(filesIn);
}
