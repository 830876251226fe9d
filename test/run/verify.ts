/**
 * `npm run verify` runs the checks, the quick set, and the system suites that the gate selects for
 * the changes since `origin/main`.
 *
 *     --since <commit>   takes the changes since this commit
 *     --all              runs all affected suites, whatever they cost, as `.ci/run --all` does
 *     --list             prints the selected suites and runs nothing
 */
import { spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { packageRoot } from '../cluster/process/metad-node.js';
import { releases } from '../cluster/process/release-builds.js';
import { readChanges } from './changes.js';

const cwd = packageRoot();

/**
 * Returns `origin/main`. A fresh clone does not differ from that branch, so it is compared with the
 * latest release. Returns undefined if git knows neither commit, as in a source archive.
 */
function defaultBase(): string | undefined {
  const known = ['origin/main', releases.at(-1)?.commit ?? 'HEAD'].filter(
    (commit) => spawnSync('git', ['merge-base', 'HEAD', commit], { cwd }).status === 0,
  );
  return known.find((commit) => readChanges(cwd, commit).flat().length > 0) ?? known[0];
}

/** Runs an npm script and returns its line of the summary. A failure sets the exit code. */
function runScript(script: string, ...args: string[]): string {
  const startedAt = performance.now();
  const { status } = spawnSync('npm', ['run', '-s', script, '--', ...args], {
    cwd,
    stdio: 'inherit',
  });
  if (status !== 0) process.exitCode = 1;
  const seconds = Math.round((performance.now() - startedAt) / 1_000);
  return `${script}: ${status === 0 ? 'passed' : 'FAILED'} in ${seconds} s`;
}

const { since, all, list } = parseArgs({
  options: { since: { type: 'string' }, all: { type: 'boolean' }, list: { type: 'boolean' } },
}).values;
const scope = all ? '--all' : '--gate';
const base = since ?? defaultBase();
const selection = base === undefined ? [scope] : [scope, '--since', base];

if (list) {
  runScript('test:system', ...selection, '--list');
} else {
  const results = [
    runScript('check'),
    runScript('test', scope),
    runScript('test:system', ...selection),
  ];
  process.stdout.write(`\n${results.join('\n')}\n`);
}
