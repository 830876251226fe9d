import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { withParentDeathSignal } from '../../tools/dev-cluster/process/death-signal.js';
import type { RunSummary, SuiteResult } from './summary.js';

export interface JestRun {
  /** The path of Jest's executable script. */
  readonly program: string;
  readonly args: readonly string[];
  readonly cwd: string;
  /** Variables that are added to the environment of this process. */
  readonly env: NodeJS.ProcessEnv;
  /** The file to which Jest writes its results. It must not exist yet. */
  readonly resultsFile: string;
}

/** Runs Jest once and returns its results, with an error if Jest itself failed. */
export async function runJest(run: JestRun): Promise<Pick<RunSummary, 'suites' | 'error'>> {
  const [command = '', ...args] = withParentDeathSignal('TERM', [
    process.execPath,
    '--experimental-vm-modules',
    '--disable-warning=ExperimentalWarning',
    // A larger young generation makes the workers collect garbage less often.
    '--min-semi-space-size=32',
    '--max-semi-space-size=32',
    run.program,
    ...run.args,
    '--json',
    `--outputFile=${run.resultsFile}`,
  ]);
  const child = spawn(command, args, {
    cwd: run.cwd,
    env: { ...process.env, ...run.env },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const [code, signal] = (await once(child, 'close')) as [number | null, NodeJS.Signals | null];
  const ended = signal === null ? `Jest exited with code ${code}` : `Jest was killed by ${signal}`;
  const suites = readResults(run.resultsFile);
  if (suites === null) return { suites: [], error: `${ended} and wrote no results` };
  const isExplained = code === 0 || suites.some(({ status }) => status === 'failed');
  return { suites, error: isExplained ? null : `${ended}, but reported no failed suite` };
}

function readResults(file: string): readonly SuiteResult[] | null {
  try {
    const results = JSON.parse(readFileSync(file, 'utf8')) as { testResults?: SuiteResult[] };
    return results.testResults ?? null;
  } catch {
    return null;
  }
}
