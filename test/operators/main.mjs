/**
 * Entry point of `npm run test:operators`. The fixtures need Jest, so this script passes its options
 * to the system suite. A soak starts a process for each seed, so that no failure affects the next.
 */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { InvalidArgumentError, Option, program } from 'commander';

function positiveInteger(text) {
  if (!/^[1-9]\d{0,5}$/.test(text)) throw new InvalidArgumentError('It must be 1 to 999999.');
  return Number(text);
}

const { minutes, ...options } = program
  .name('npm run test:operators --')
  .description("Runs operators' sequences against a model. The default is the seeds of CI.")
  .option('--seed <n>', 'run this seed, or begin a soak with it', positiveInteger)
  .option('--minutes <n>', 'start one seed after another for this long', positiveInteger)
  .addOption(new Option('--sequence <steps>', 'run these steps').conflicts(['seed', 'minutes']))
  .option('--step-seconds <n>', 'time after which a step counts as hung', positiveInteger, 90)
  .option('--gather', 'keep each namespace in one partition')
  .option('--verbose', 'print when each step begins and ends')
  .parse()
  .opts();

function passes(selection) {
  const jest = [
    '--runInBand',
    '--forceExit',
    '--noStackTrace',
    'test/system/admin/operators.long.spec.ts',
  ];
  const { status } = spawnSync('npm', ['run', '--silent', 'jest', '--', ...jest], {
    stdio: 'inherit',
    env: { ...process.env, METAD_OPERATORS: JSON.stringify(selection) },
  });
  return status === 0;
}

function soak() {
  const endsAt = performance.now() + minutes * 60_000;
  const first = options.seed ?? randomInt(1, 900_000);
  const failed = [];
  for (let seed = first; performance.now() < endsAt; seed += 1) {
    if (!passes({ ...options, seed })) failed.push(seed);
    process.stdout.write(`Ran seeds ${first} to ${seed}. Failed: ${failed.join(', ') || 'none'}\n`);
  }
  return failed.length === 0;
}

process.exitCode = (minutes === undefined ? passes(options) : soak()) ? 0 : 1;
