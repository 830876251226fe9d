/**
 * `npm run verify` runs the checks, the quick set, and the gate's system suites for the changed files.
 *
 *     --since <commit>   compares with this commit
 *     --all              also runs the affected suites outside the gate, as `.ci/run --all` does
 *     --list             prints the affected suites and runs nothing
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { relative } from 'node:path';
import { parseArgs } from 'node:util';
import { packageRoot } from '../cluster/process/metad-node.js';
import { releases } from '../cluster/process/release-builds.js';
import { affectedSuites } from './affected-suites.js';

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

function listSystemSuites(scope: 'gate' | 'all'): string[] {
  const env = {
    ...process.env,
    METAD_TEST_SET: 'system',
    METAD_TEST_GATE: scope === 'gate' ? '1' : '0',
  };
  const paths = outputLines('npm', ['run', '-s', 'jest', '--', '--listTests'], env);
  return paths.map((path) => relative(cwd, path)).sort();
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
const suites = listSystemSuites('all');
const changed = since === undefined ? changedByDefault() : changedSince(since);
const affected = affectedSuites(changed ?? suites, suites);
const allowed = all ? suites : listSystemSuites('gate');
const selected = affected.filter((suite) => allowed.includes(suite));
const omitted = affected.filter((suite) => !allowed.includes(suite));

if (list) {
  [...selected, ...omitted.map((suite) => `${suite} (only with --all)`)].forEach(print);
} else {
  const scope = all ? '--all' : '--gate';
  const results = [runScript('check'), runScript('test', scope)];
  if (selected.length > 0) {
    results.push(runScript('test:system', scope, '--runTestsByPath', ...selected));
  }
  ['', ...results].forEach(print);
  print(`${selected.length} of ${affected.length} affected system suites ran.`);
  if (omitted.length > 0) print('Add --list to see the others, or --all to run them too.');
}
