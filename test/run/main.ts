import { randomInt } from 'node:crypto';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { seededRandom } from '@metad/foundation';
import { totalCpuSeconds } from '../../benchmark/load/processor-use.js';
import { packageRoot } from '../cluster/process/metad-node.js';
import { recordDurations } from './durations.js';
import { runJest } from './jest.js';
import { readOptions } from './options.js';
import { startServers } from './servers.js';
import { Staller } from './staller.js';
import { summarize, type RunSummary } from './summary.js';

/**
 * Runs one of the two test sets and prints a summary. Every suite runs exactly once.
 *
 *     main.js quick [options]     the quick set (`npm test`)
 *     main.js system [options]    the system set (`npm run test:system`)
 *     main.js report <file>...    prints one summary for runs that were saved with --keep
 *
 *     --stall [seed]    suspends random test processes for a few seconds at a time
 *     --no-skips        counts a skipped test as a failure
 *     --all             adds the tests that only a release has to pass
 *     --keep <file>     saves the results for `main.js report`
 *     --record          saves the time of each suite, by which later runs are scheduled
 *
 * All other arguments are passed to Jest: paths select suites, and `-t` selects tests.
 */
const root = packageRoot();
/** The seed is fixed, so that no run fails by chance. METAD_SEED selects other cases. */
const seed = Number(process.env['METAD_SEED'] ?? 1);

function report(runs: readonly RunSummary[]): void {
  const { lines, isGreen } = summarize(runs);
  process.stdout.write(`\n${lines.join('\n')}\n`);
  process.exitCode = isGreen ? 0 : 1;
}

async function run(args: readonly string[]): Promise<RunSummary> {
  const randomSeed = randomInt(1, 1_000_000);
  const { set, stallSeed, keep, allowsSkips, isFull, recordsDurations, jest } = readOptions(
    args,
    randomSeed,
  );
  const folder = mkdtempSync(join(tmpdir(), 'metad-test-run-'));
  chmodSync(folder, 0o711); // PostgreSQL runs as another user.
  // From Node 22 on, the many processes of a run share their compiled code through this folder.
  process.env['NODE_COMPILE_CACHE'] ??= join(folder, 'compile-cache');
  const servers = set === 'system' ? await startServers(folder) : null;
  const env = {
    ...servers?.env,
    METAD_SEED: String(seed),
    METAD_TEST_SET: set,
    METAD_TEST_RUN_DIR: folder,
    ...(isFull && { METAD_TEST_ALL: '1' }),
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
    const summary = { set, seed, seconds, cpuSeconds, suites, error, allowsSkips };
    if (keep !== null) writeFileSync(keep, JSON.stringify(summary));
    if (recordsDurations) recordDurations(summary);
    return summary;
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

const args = process.argv.slice(2);
report(args[0] === 'report' ? args.slice(1).map(readSavedRun) : [await run(args)]);
