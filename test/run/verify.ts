/**
 * `npm run verify` runs the checks, the quick set, and the system suites for the changed files.
 *
 *     --since <commit>   compares with this commit
 *     --all              runs every affected suite, however long that takes
 *     --list             prints the affected suites and runs nothing
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { relative } from 'node:path';
import { parseArgs } from 'node:util';
import { packageRoot } from '../cluster/process/metad-node.js';
import { releases } from '../cluster/process/release-builds.js';
import { selectSuites } from './affected-suites.js';
import { readDurations } from './durations.js';

/** The limit for the sum of the system suites' times: five minutes for each of four workers. */
const suiteSecondsMax = 4 * 300;
const unrecordedSuiteSeconds = 30;

const cwd = packageRoot();
const print = (line: string): void => void process.stdout.write(`${line}\n`);

const outputLines = (program: string, args: readonly string[], env = process.env): string[] =>
  execFileSync(program, args, { cwd, env, encoding: 'utf8', stdio: 'pipe' })
    .split('\n')
    .filter(Boolean);

const changedSince = (commit: string): string[] => [
  ...outputLines('git', ['diff', '--name-only', '--merge-base', commit, '--']),
  ...outputLines('git', ['ls-files', '--others', '--exclude-standard']),
];

/**
 * Returns the files that differ from `origin/main`. A fresh clone has none, so it is compared with
 * the latest release. Returns null if git knows neither commit, as in a source archive.
 */
function changedByDefault(): string[] | null {
  let changed = null;
  for (const commit of ['origin/main', releases.at(-1)?.commit ?? 'HEAD']) {
    if (spawnSync('git', ['merge-base', 'HEAD', commit], { cwd }).status !== 0) continue;
    changed = changedSince(commit);
    if (changed.length > 0) break;
  }
  return changed;
}

function systemSuiteSeconds(): Map<string, number> {
  const recorded = readDurations()['system'] ?? {};
  const env = { ...process.env, METAD_TEST_SET: 'system' };
  const paths = outputLines('npm', ['run', '-s', 'jest', '--', '--listTests'], env);
  const suites = paths.map((path) => relative(cwd, path));
  return new Map(suites.map((suite) => [suite, recorded[suite] ?? unrecordedSuiteSeconds]));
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
const seconds = systemSuiteSeconds();
const changed = since === undefined ? changedByDefault() : changedSince(since);
const { selected, omitted } = selectSuites(
  changed ?? [...seconds.keys()],
  seconds,
  all ? Infinity : suiteSecondsMax,
);

if (list) {
  [...selected, ...omitted.map((suite) => `${suite} (only with --all)`)].forEach(print);
} else {
  const results = [runScript('check'), runScript('test')];
  if (selected.length > 0) results.push(runScript('test:system', '--runTestsByPath', ...selected));
  ['', ...results].forEach(print);
  print(`${selected.length} of ${selected.length + omitted.length} affected system suites ran.`);
  if (omitted.length > 0) print('Add --list to see the others, or --all to run them too.');
}
