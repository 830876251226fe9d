/**
 * Judges the results that `jest --json` has written, more strictly than Jest: a skipped test and the
 * exit of a worker count as failures. `<file>.again` has the repetition of a run's failed suites.
 *
 *     summary.mjs <file>...            prints one summary, which ends with `N passed, N failed`
 *     summary.mjs --may-repeat <file>  succeeds if the failed suites of the run should run once more
 */
import { existsSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { parseArgs, stripVTControlCharacters } from 'node:util';

/** If more suites than this fail, the change itself is the likely cause. */
const repeatedSuitesMax = 5;
const failureLinesMax = 30;

const isFailed = ({ status }) => status === 'failed';
const nameOf = ({ name }) => relative(process.cwd(), name);
const testsOf = (suite, wanted) => suite.assertionResults.filter(({ status }) => status === wanted);

/** Returns the suites of a run, and its errors that belong to no suite. */
function readRun(file) {
  if (!existsSync(file)) return { suites: [], errors: ['a run of Jest wrote no results'] };
  const { success, testResults: suites, workerExits = [] } = JSON.parse(readFileSync(file, 'utf8'));
  if (workerExits.length > 0) return { suites, errors: workerExits };
  if (suites.length === 0) return { suites, errors: ['a run of Jest had no suite'] };
  const isExplained = success || suites.some(isFailed);
  return { suites, errors: isExplained ? [] : ['Jest failed, but reported no failed suite'] };
}

/** Returns a run with the results of its repetition. A repeated suite keeps its `firstMessage`. */
function readRepeatedRun(file) {
  const first = readRun(file);
  if (!existsSync(`${file}.again`)) return first;
  const again = readRun(`${file}.again`);
  const suites = first.suites.map((suite) => {
    const repeated = isFailed(suite) && again.suites.find(({ name }) => name === suite.name);
    return repeated ? { ...repeated, firstMessage: suite.message } : suite;
  });
  return { suites, errors: [...first.errors, ...again.errors] };
}

/** A CI system may keep only the end of the output, so the summary repeats how a failure begins. */
const describeFailure = (suite, message) => [
  nameOf(suite),
  ...stripVTControlCharacters(message).split('\n').filter(Boolean).slice(0, failureLinesMax),
];

function printSection(title, lines) {
  if (lines.length > 0) console.log([title, ...lines.map((line) => `  ${line}`), ''].join('\n'));
}

function summarize(runs) {
  const suites = runs.flatMap((run) => run.suites);
  const errors = runs.flatMap((run) => run.errors);
  const failed = suites.filter(isFailed);
  const flaky = suites.filter((suite) => suite.firstMessage !== undefined && !isFailed(suite));
  const skipped = suites.flatMap((suite) =>
    testsOf(suite, 'pending').map(({ fullName }) => `${nameOf(suite)}: ${fullName}`),
  );
  printSection('skipped tests:', skipped);
  printSection(
    'flaky suites, which failed and then passed alone; each needs an explanation:',
    flaky.flatMap((suite) => describeFailure(suite, suite.firstMessage)),
  );
  printSection(
    'failed suites:',
    failed.flatMap((suite) => describeFailure(suite, suite.message)),
  );
  printSection('failed runs:', errors);

  const passedCount = suites.flatMap((suite) => testsOf(suite, 'passed')).length;
  // A suite that failed to load has no failed test, and counts as one failure.
  const failedCount = failed.reduce(
    (count, suite) => count + Math.max(1, testsOf(suite, 'failed').length),
    skipped.length + errors.length,
  );
  console.log(`${passedCount} passed, ${failedCount} failed`);
  return failedCount === 0 && passedCount > 0;
}

function mayRepeat({ suites, errors }) {
  return errors.length === 0 && suites.filter(isFailed).length <= repeatedSuitesMax;
}

const { values, positionals } = parseArgs({
  options: { 'may-repeat': { type: 'string' } },
  allowPositionals: true,
});
const isGreen = values['may-repeat']
  ? mayRepeat(readRun(values['may-repeat']))
  : summarize(positionals.map(readRepeatedRun));
process.exitCode = isGreen ? 0 : 1;
