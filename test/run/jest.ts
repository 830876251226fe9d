import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { withParentDeathSignal } from '../../tools/dev-cluster/process/death-signal.js';
import type { RunSummary, SuiteResult } from './summary.js';
import { supportedV8Flags } from './v8-flags.js';

export interface JestRun {
  /** The path of Jest's executable script. */
  readonly program: string;
  readonly args: readonly string[];
  readonly cwd: string;
  /** Variables that are added to the environment of this process. */
  readonly env: NodeJS.ProcessEnv;
  /** A folder for the results of this run alone. */
  readonly folder: string;
}

interface JestResults {
  readonly testResults?: readonly SuiteResult[];
  /** The messages of `test/jest/worker-exit-reporter.mjs`. */
  readonly workerExits?: readonly string[];
}

/** Runs Jest once and returns its results, with an error if Jest itself or a worker failed. */
export async function runJest(run: JestRun): Promise<Pick<RunSummary, 'suites' | 'error'>> {
  const resultsFile = join(run.folder, 'results.json');
  const cpuFile = join(run.folder, 'cpu-seconds.ndjson');
  const [command = '', ...args] = withParentDeathSignal('TERM', [
    process.execPath,
    '--experimental-vm-modules',
    '--disable-warning=ExperimentalWarning',
    ...supportedV8Flags,
    run.program,
    ...run.args,
    '--json',
    `--outputFile=${resultsFile}`,
  ]);
  const child = spawn(command, args, {
    cwd: run.cwd,
    env: { ...process.env, ...run.env, METAD_TEST_CPU_FILE: cpuFile },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const [code, signal] = (await once(child, 'close')) as [number | null, NodeJS.Signals | null];
  const ended = signal === null ? `Jest exited with code ${code}` : `Jest was killed by ${signal}`;
  const { testResults, workerExits = [] } = readResults(resultsFile);
  if (testResults === undefined) return { suites: [], error: `${ended} and wrote no results` };
  const cpuSeconds = readCpuSeconds(cpuFile);
  const suites = testResults.map((suite) => ({
    ...suite,
    cpuSeconds: cpuSeconds.get(suite.name) ?? 0,
  }));
  if (workerExits.length > 0) return { suites, error: workerExits.join('; ') };
  const isExplained = code === 0 || suites.some(({ status }) => status === 'failed');
  return { suites, error: isExplained ? null : `${ended}, but reported no failed suite` };
}

function readResults(file: string): JestResults {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as JestResults;
  } catch {
    return {};
  }
}

/** Reads the lines that `test/jest/cpu-time-environment.mjs` has written, one for each suite. */
function readCpuSeconds(file: string): ReadonlyMap<string, number> {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : [];
  return new Map(lines.map((line) => JSON.parse(line) as [path: string, seconds: number]));
}
