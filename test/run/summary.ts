import { relative } from 'node:path';
import { stripVTControlCharacters } from 'node:util';

/** The fields of Jest's JSON result for one suite that the summary uses, and its CPU time. */
export interface SuiteResult {
  readonly name: string;
  readonly status: string;
  /** Jest's report of the suite's failures. */
  readonly message: string;
  readonly startTime: number;
  readonly endTime: number;
  /** The CPU time of the suite and of the processes that it started. */
  readonly cpuSeconds: number;
  readonly assertionResults: readonly {
    readonly status: string;
    readonly fullName: string;
  }[];
  /** Jest's report of the first run, if the suite failed and was repeated. */
  readonly firstMessage?: string;
}

/** The results of one run of one test set. */
export interface RunSummary {
  readonly set: string;
  /** The options without which a suite would run against other code, such as `--dependencies`. */
  readonly flags?: readonly string[];
  readonly seed: number;
  readonly seconds: number;
  /** The CPU time of all suites, Jest and the shared servers. Only Linux reports it. */
  readonly cpuSeconds: number | null;
  readonly suites: readonly SuiteResult[];
  /** A failure that belongs to no suite, such as a crash of Jest, or null. */
  readonly error: string | null;
  readonly allowsSkips: boolean;
}

const costliestShown = 10;
const failureLinesShown = 6;
/** A flaky failure may not happen again, so the summary keeps more of it. */
const flakyLinesShown = 40;

const countOf = ({ assertionResults }: SuiteResult, status: string): number =>
  assertionResults.filter((test) => test.status === status).length;
/** A suite that failed to load has no failed tests, so it counts as one failure. */
const failuresOf = (suite: SuiteResult): number =>
  Math.max(countOf(suite, 'failed'), suite.status === 'failed' ? 1 : 0);
export const nameOf = ({ name }: SuiteResult): string => relative(process.cwd(), name);
export const secondsOf = ({ startTime, endTime }: SuiteResult): number =>
  (endTime - startTime) / 1_000;
const sum = (numbers: readonly number[]): number => numbers.reduce((all, each) => all + each, 0);

/** Returns the lines of the summary, which end with `N passed, N failed`, and the verdict. */
export function summarize(runs: readonly RunSummary[]): { lines: string[]; isGreen: boolean } {
  const lines = runs.map(
    ({ set, flags = [], seconds, suites }) =>
      `${[set, ...flags].join(' ')}: ${suites.length} suites in ${seconds.toFixed(0)} s`,
  );
  const addSection = (title: string, items: readonly string[]): void => {
    if (items.length > 0) lines.push('', title, ...items.map((item) => `  ${item}`));
  };
  const suites = runs.flatMap((run) => run.suites);

  addSection('CPU time of the most expensive suites, with their processes:', listCpuTimes(runs));
  addSection('skipped:', suites.flatMap(skippedTests));
  addSection(
    'flaky suites, which failed and then passed alone; each needs an explanation:',
    runs.flatMap(flakySuites),
  );
  addSection('failed suites, each with the command that repeats it:', runs.flatMap(failedSuites));
  const errors = runs.flatMap(errorsOf);
  addSection('failed runs:', errors);

  const passed = sum(suites.map((suite) => countOf(suite, 'passed')));
  const skipsIn = (some: readonly RunSummary[]): number =>
    some.flatMap((run) => run.suites).flatMap(skippedTests).length;
  const skipped = skipsIn(runs.filter((run) => run.allowsSkips));
  const forbiddenSkips = skipsIn(runs.filter((run) => !run.allowsSkips));
  const failed = sum(suites.map(failuresOf)) + forbiddenSkips + errors.length;
  lines.push('', `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`);
  return { lines, isGreen: failed === 0 && passed > 0 };
}

function listCpuTimes(runs: readonly RunSummary[]): string[] {
  const line = (seconds: number, name: string): string =>
    `${seconds.toFixed(0).padStart(5)} s  ${name}`;
  const cpuOf = (some: readonly SuiteResult[]): number => sum(some.map((one) => one.cpuSeconds));
  const suites = runs.flatMap((run) => run.suites).sort((a, b) => b.cpuSeconds - a.cpuSeconds);
  const others = suites.slice(costliestShown);
  const total = sum(runs.map((run) => run.cpuSeconds ?? cpuOf(run.suites)));
  return [
    ...suites.slice(0, costliestShown).map((suite) => line(suite.cpuSeconds, nameOf(suite))),
    ...(others.length > 0 ? [line(cpuOf(others), `${others.length} other suites`)] : []),
    line(total - cpuOf(suites), 'Jest and the shared servers'),
    line(total, 'in all'),
  ];
}

function skippedTests(suite: SuiteResult): string[] {
  return suite.assertionResults
    .filter(({ status }) => status === 'pending')
    .map(({ fullName }) => `${nameOf(suite)}: ${fullName}`);
}

const flakySuites = (run: RunSummary): string[] =>
  run.suites.flatMap((suite) =>
    suite.firstMessage === undefined || failuresOf(suite) > 0
      ? []
      : [repeatCommand(run, suite), ...firstLines(suite.firstMessage, flakyLinesShown)],
  );

const failedSuites = (run: RunSummary): string[] =>
  run.suites
    .filter((suite) => failuresOf(suite) > 0)
    .flatMap((suite) => [
      repeatCommand(run, suite),
      ...firstLines(suite.message, failureLinesShown),
    ]);

const repeatCommand = ({ set, flags = [], seed }: RunSummary, suite: SuiteResult): string =>
  `METAD_SEED=${seed} ${set === 'quick' ? 'npm test' : 'npm run test:system'} -- ${[...flags, nameOf(suite)].join(' ')}`;

/** A CI system may keep only the end of the output, so the summary repeats how a failure begins. */
const firstLines = (message: string, count: number): string[] =>
  stripVTControlCharacters(message)
    .split('\n')
    .filter((line) => line.trim() !== '')
    .slice(0, count);

/** A run without suites is an error, so that another run's passed tests cannot hide it. */
function errorsOf({ set, suites, error }: RunSummary): string[] {
  if (error !== null) return [`${set}: ${error}`];
  return suites.length === 0 ? [`${set}: no suite ran`] : [];
}
