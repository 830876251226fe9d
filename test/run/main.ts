import { randomInt } from 'node:crypto';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { seededRandom } from '@metad/foundation';
import { totalCpuSeconds } from '../../benchmark/load/processor-use.js';
import { packageRoot } from '../cluster/process/metad-node.js';
import { recordDurations } from './durations.js';
import { installPackages, type DependencyVersions } from './installations.js';
import { runJest } from './jest.js';
import { readOptions, type RunOptions } from './options.js';
import { partsOf } from './parts.js';
import { formatPlan, planRun } from './plan.js';
import { repeatFailedSuites } from './repeat.js';
import { startServers } from './servers.js';
import { Staller } from './staller.js';
import { readDependencySuites, readSystemSuites } from './suites.js';
import { summarize, type RunSummary } from './summary.js';

/**
 * Runs one of the two test sets and prints a summary.
 *
 *     main.js quick [options]     the quick set (`npm test`)
 *     main.js system [options]    the system set (`npm run test:system`)
 *     main.js report <file>...    prints one summary for runs that were saved with --keep
 *     main.js parts               prints the parts of the system set
 *     main.js programs [options]  prints the programs that the selected system suites need
 *
 *     --stall [seed]    suspends random test processes for a few seconds at a time
 *     --no-skips        counts a skipped test as a failure
 *     --gate            selects system suites as the gate does, and repeats a failed suite alone
 *     --all             adds the tests that only a release has to pass
 *     --part <name>     runs one part of the system set
 *     --since <commit>  runs the core and the system suites that the later changes affect
 *     --dependencies newest|oldest
 *                       runs the suites that cover a dependency against the installed tarballs
 *     --release <name>  takes those tarballs from a release
 *     --list            prints the selected system suites and runs nothing
 *     --keep <file>     saves the results for `main.js report`
 *     --record          saves the time of each suite, by which later runs are scheduled
 *
 * All other arguments are passed to Jest: paths select suites, and `-t` selects tests.
 */
const root = packageRoot();
/** The seed is fixed, so that no run fails by chance. METAD_SEED selects other cases. */
const seed = Number(process.env['METAD_SEED'] ?? 1);
const givenCompileCache = process.env['NODE_COMPILE_CACHE'];

const print = (lines: readonly string[]): void =>
  void process.stdout.write(`${lines.join('\n')}\n`);

function report(runs: readonly RunSummary[]): void {
  const { lines, isGreen } = summarize(runs);
  print(['', ...lines]);
  process.exitCode = isGreen ? 0 : 1;
}

async function run(options: RunOptions, env: NodeJS.ProcessEnv = {}): Promise<RunSummary> {
  const { isGate, keep, recordsDurations } = options;
  const first = await runOnce(options, env);
  // A suite that runs alone is faster, so only the times of the first run are recorded.
  if (recordsDurations) recordDurations(first);
  const summary = isGate
    ? await repeatFailedSuites(first, (path) =>
        runOnce({ ...options, jest: ['--runTestsByPath', path] }),
      )
    : first;
  if (keep !== null) writeFileSync(keep, JSON.stringify(summary));
  return summary;
}

/** Runs Jest with servers of its own, so that a repeated suite finds nothing of the first run. */
async function runOnce(options: RunOptions, addedEnv: NodeJS.ProcessEnv = {}): Promise<RunSummary> {
  const { set, stallSeed, allowsSkips, isFull, isGate, dependencies, release, jest } = options;
  const flags = [
    ...(dependencies === null ? [] : ['--dependencies', dependencies]),
    ...(release === null ? [] : ['--release', release]),
  ];
  const folder = mkdtempSync(join(tmpdir(), 'metad-test-run-'));
  chmodSync(folder, 0o711); // PostgreSQL runs as another user.
  // From Node 22 on, the many processes of a run share their compiled code through this folder.
  process.env['NODE_COMPILE_CACHE'] = givenCompileCache ?? join(folder, 'compile-cache');
  const servers = set === 'system' ? await startServers(folder) : null;
  const env = {
    ...servers?.env,
    ...addedEnv,
    METAD_SEED: String(seed),
    METAD_TEST_SET: set,
    METAD_TEST_RUN_DIR: folder,
    ...(isFull && { METAD_TEST_ALL: '1' }),
    ...(isGate && set === 'system' && { METAD_TEST_GATE: '1' }),
  };
  const startedAt = performance.now();
  const staller = stallSeed === null ? null : new Staller(seededRandom(stallSeed));
  try {
    const { suites, error } = await runJest({
      program: join(root, 'node_modules/jest/bin/jest.js'),
      args: jest,
      cwd: root,
      env,
      folder,
    });
    const seconds = (performance.now() - startedAt) / 1_000;
    const cpuSeconds = process.platform === 'linux' ? totalCpuSeconds([process.pid]) : null;
    return { set, flags, seed, seconds, cpuSeconds, suites, error, allowsSkips };
  } finally {
    staller?.end();
    if (staller) process.stdout.write(`\n${staller.stalls} stalls, seed ${stallSeed}\n`);
    await servers?.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Reads a file written by --keep. A missing or damaged file counts as a failed run. */
function readSavedRun(file: string): RunSummary {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as RunSummary;
  } catch (cause) {
    const error = `the run saved no results (${String(cause)})`;
    return {
      set: file,
      seed: 0,
      seconds: 0,
      cpuSeconds: null,
      suites: [],
      error,
      allowsSkips: false,
    };
  }
}

async function runInstalled(options: RunOptions, versions: DependencyVersions): Promise<void> {
  const selected = readDependencySuites(options.jest);
  print(formatPlan({ selected, leftOut: [] }));
  if (options.listsOnly) return;
  if (selected.length === 0) throw new Error('none of these suites covers a dependency');
  const folder = mkdtempSync(join(tmpdir(), 'metad-installed-'));
  try {
    print(await installPackages(folder, versions, options.release));
    const jest = [...options.jest, '--runTestsByPath', ...selected.map(({ path }) => path)];
    report([await run({ ...options, jest }, { METAD_TEST_INSTALLED: folder })]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function runSet(options: RunOptions): Promise<void> {
  if (options.dependencies !== null) return runInstalled(options, options.dependencies);
  const { set, isGate, part, since, listsOnly, jest } = options;
  const isSelection = set === 'system' && (isGate || part !== null || since !== null || listsOnly);
  if (!isSelection) return report([await run(options)]);
  const plan = planRun(options, readSystemSuites());
  print(formatPlan(plan));
  if (listsOnly) return;
  const paths = plan.selected.map(({ path }) => path);
  report([await run({ ...options, jest: [...jest, '--runTestsByPath', ...paths] })]);
}

function listPrograms(options: RunOptions): string[] {
  const selected =
    options.dependencies === null
      ? planRun(options, readSystemSuites(options.jest)).selected
      : readDependencySuites(options.jest);
  return [...new Set(selected.flatMap(({ programs }) => programs))].sort();
}

const [command = '', ...args] = process.argv.slice(2);
const optionsFor = (set: string): RunOptions =>
  readOptions([set, ...args], randomInt(1, 1_000_000));
if (command === 'report') report(args.map(readSavedRun));
else if (command === 'parts') print(partsOf(readSystemSuites()));
else if (command === 'programs') print(listPrograms(optionsFor('system')));
else await runSet(optionsFor(command));
