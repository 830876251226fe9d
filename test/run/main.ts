import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdtempSync, chmodSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { seededRandom } from '@metad/foundation';
import { withDeathSignal } from '../../tools/dev-cluster/process/death-signal.js';
import { packageRoot } from '../cluster/process/metad-node.js';
import { readOptions } from './options.js';
import { startServers } from './servers.js';
import { Staller } from './staller.js';
import { summarize, type RunSummary, type SuiteResult } from './summary.js';

/**
 * Runs one of the two sets of tests, and says in the end what to look at.
 *
 *     npm test                what needs no luck and no server
 *     npm run test:system     real processes, nats-server, PostgreSQL, a browser
 *
 *     --stall [seed]     stops random processes of the suites for seconds at a time meanwhile
 *     --second-chance    runs up to three suites that failed once more, by themselves
 *     --no-skips         a test that was skipped is a failure
 *     --keep <file>      keeps the summary, to be told with others: `main.js tell <file> …`
 *
 * Everything else goes to Jest: paths select suites, `-t` selects tests.
 */
const root = packageRoot();
const secondChancesMax = 3;
/** The quick set draws the same every time; a failure of the other names its seed. */
const quickSeed = 1;

function tell(runs: readonly RunSummary[]): void {
  const { lines, isGreen } = summarize(runs);
  process.stdout.write(`\n${lines.join('\n')}\n`);
  process.exitCode = isGreen ? 0 : 1;
}

/** Runs Jest; resolves with what it wrote down. A run that could not begin counts as a failure. */
async function jest(
  args: readonly string[],
  folder: string,
  env: NodeJS.ProcessEnv,
): Promise<readonly SuiteResult[]> {
  const file = join(folder, 'results.json');
  const flags = ['--experimental-vm-modules', '--disable-warning=ExperimentalWarning'];
  const program = join(root, 'node_modules/jest/bin/jest.js');
  const output = ['--json', `--outputFile=${file}`];
  const [command = '', ...rest] = withDeathSignal('TERM', [
    process.execPath,
    ...flags,
    program,
    ...args,
    ...output,
  ]);
  const child = spawn(command, rest, {
    cwd: root,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const startTime = Date.now();
  const code = await new Promise<number | null>((resolve) => child.once('close', resolve));
  try {
    const { testResults } = JSON.parse(readFileSync(file, 'utf8')) as {
      testResults: SuiteResult[];
    };
    rmSync(file);
    return testResults;
  } catch {
    const status = 'failed';
    const name = `jest ended with ${code} and no results`;
    return [{ name, status, startTime, endTime: Date.now(), assertionResults: [] }];
  }
}

async function run(args: readonly string[]): Promise<RunSummary> {
  const drawn = randomInt(1, 1_000_000);
  const { set, stallSeed, keep, ...options } = readOptions(args, drawn);
  const seed = Number(process.env['METAD_SEED'] ?? (set === 'quick' ? quickSeed : drawn));
  const folder = mkdtempSync(join(tmpdir(), 'metad-test-run-'));
  chmodSync(folder, 0o711); // PostgreSQL runs as another user.
  const servers = set === 'system' ? await startServers(folder) : null;
  const env = { ...servers?.env, METAD_SEED: String(seed), METAD_TEST_SET: set };
  const startedAt = performance.now();
  const staller = stallSeed === null ? null : new Staller(seededRandom(stallSeed));
  try {
    const suites = await jest(options.jest, folder, env);
    const failed = suites.filter(({ status }) => status === 'failed').map(({ name }) => name);
    const isAgain =
      options.hasSecondChance && failed.length > 0 && failed.length <= secondChancesMax;
    const alone = ['--runInBand', '--runTestsByPath', ...failed];
    const again = isAgain ? await jest(alone, folder, env) : [];
    const seconds = (performance.now() - startedAt) / 1_000;
    const summary = { set, seed, seconds, suites, again, allowsSkips: options.allowsSkips };
    if (keep !== null) writeFileSync(keep, JSON.stringify(summary));
    return summary;
  } finally {
    staller?.end();
    if (staller) process.stdout.write(`\n${staller.stalls} stalls, seed ${stallSeed}\n`);
    await servers?.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

const [what, ...rest] = process.argv.slice(2);
if (what === 'tell') {
  tell(rest.map((file) => JSON.parse(readFileSync(file, 'utf8')) as RunSummary));
} else {
  tell([await run([what ?? '', ...rest])]);
}
