import { describe, expect, it } from '@jest/globals';
import { readOptions } from './options.js';
import { repeatedSuitesMax, repeatFailedSuites } from './repeat.js';
import { summarize, type RunSummary, type SuiteResult } from './summary.js';

const suite = (name: string, ...statuses: string[]): SuiteResult => ({
  name: `${process.cwd()}/test/${name}.spec.ts`,
  message: statuses.includes('failed')
    ? '  \u001b[1m● test 1\u001b[22m\n\n    never happened\n'
    : '',
  startTime: 0,
  endTime: 1_500,
  cpuSeconds: 1,
  status: statuses.includes('failed') ? 'failed' : 'passed',
  assertionResults: statuses.map((status, at) => ({ status, fullName: `test ${at}` })),
});
const run = (more: Partial<RunSummary>): RunSummary => ({
  set: 'system',
  seed: 7,
  seconds: 9,
  cpuSeconds: null,
  suites: [],
  error: null,
  allowsSkips: true,
  ...more,
});

describe('the summary of test runs', () => {
  it('names what failed with its seed and the command that repeats it', () => {
    const { lines, isGreen } = summarize([
      run({ suites: [suite('a', 'passed', 'failed'), suite('b', 'passed')] }),
      run({ set: 'quick', seed: 1, suites: [suite('c', 'passed')] }),
    ]);
    expect(isGreen).toBe(false);
    expect(lines.slice(-5, -2)).toEqual([
      '  METAD_SEED=7 npm run test:system -- test/a.spec.ts',
      '    ● test 1',
      '      never happened',
    ]);
    expect(lines.at(-1)).toBe('3 passed, 1 failed');
  });

  it('lists the ten suites with the most CPU time in all runs, and the total', () => {
    const costing = (cpuSeconds) => ({ ...suite(`s${cpuSeconds}`, 'passed'), cpuSeconds });
    const { lines } = summarize([
      run({ suites: [1, 3, 5, 7, 9, 11].map(costing), cpuSeconds: 40 }),
      run({ suites: [2, 4, 6, 8, 10, 12].map(costing), cpuSeconds: 60 }),
    ]);
    expect(lines.slice(4, -2).map((line) => line.trim())).toEqual([
      ...[12, 11, 10, 9, 8, 7, 6, 5, 4, 3].map((cost) => `${cost} s  test/s${cost}.spec.ts`),
      '3 s  2 other suites',
      '22 s  Jest and the shared servers',
      '100 s  in all',
    ]);
  });

  it('is red when a suite fails in one run and passes in another', () => {
    const { lines, isGreen } = summarize([
      run({ suites: [suite('a', 'failed')] }),
      run({ suites: [suite('a', 'passed')] }),
    ]);
    expect([isGreen, lines.at(-1)]).toEqual([false, '1 passed, 1 failed']);
  });

  it.each([
    ['Jest crashed', run({ suites: [suite('b', 'passed')], error: 'Jest crashed' })],
    ['no suite ran', run({})],
  ])('is red when %s in one run, although no test failed', (reason, broken) => {
    const { lines, isGreen } = summarize([run({ suites: [suite('a', 'passed')] }), broken]);
    expect(isGreen).toBe(false);
    expect(lines).toContain(`  system: ${reason}`);
    expect(lines.at(-1)).toMatch(/ passed, 1 failed$/);
  });

  it('shows what was skipped, and counts it as failed where no skips are allowed', () => {
    const suites = [suite('a', 'passed', 'pending')];
    const { lines } = summarize([run({ suites })]);
    expect(lines).toContain('  test/a.spec.ts: test 1');
    expect(lines.at(-1)).toBe('1 passed, 0 failed, 1 skipped');
    const strict = summarize([run({ suites, allowsSkips: false })]);
    expect([strict.isGreen, strict.lines.at(-1)]).toEqual([false, '1 passed, 1 failed']);
  });

  it('is red when a suite did not load, or nothing ran', () => {
    expect(summarize([run({ suites: [{ ...suite('a'), status: 'failed' }] })]).isGreen).toBe(false);
    expect(summarize([run({})]).isGreen).toBe(false);
  });
});

describe('a failed suite of the gate', () => {
  const first = run({ suites: [suite('a', 'passed', 'failed'), suite('b', 'passed')] });

  async function repeat(failedRun: RunSummary, second: RunSummary) {
    const repeated = [];
    const merged = await repeatFailedSuites(failedRun, (path) => {
      repeated.push(path);
      return Promise.resolve(second);
    });
    return { repeated, ...summarize([merged]) };
  }

  it('is named as flaky, with its first failure, if it passes alone', async () => {
    const second = run({ suites: [suite('a', 'passed', 'passed')] });
    const { repeated, lines, isGreen } = await repeat(first, second);
    expect(repeated).toEqual([suite('a').name]);
    expect(isGreen).toBe(true);
    expect(lines.slice(-6)).toEqual([
      expect.stringMatching(/^flaky suites/),
      '  METAD_SEED=7 npm run test:system -- test/a.spec.ts',
      '    ● test 1',
      '      never happened',
      '',
      '3 passed, 0 failed',
    ]);
  });

  it.each([
    ['fails again', run({ suites: [suite('a', 'passed', 'failed')] })],
    ['is not found', run({})],
    ['crashes Jest', run({ suites: [suite('a', 'passed', 'passed')], error: 'Jest crashed' })],
  ])('fails the run if it %s', async (_, second) => {
    const { repeated, lines, isGreen } = await repeat(first, second);
    expect([repeated.length, isGreen, lines.at(-1)]).toEqual([1, false, '2 passed, 1 failed']);
    expect(lines.join()).not.toContain('flaky');
  });

  it('is not repeated if many others have failed too', async () => {
    const suites = Array.from({ length: repeatedSuitesMax + 1 }, (_, at) =>
      suite(`${at}`, 'failed'),
    );
    expect(await repeat(run({ suites }), run({}))).toMatchObject({ repeated: [], isGreen: false });
  });
});

describe('the options of a test run', () => {
  it.each([
    ['--dependencies latest', /newest or oldest/],
    ['--dependencies newest --gate', /without --gate/],
    ['--release 0.9', /needs --dependencies/],
  ])('reject %s', (args, message) => {
    expect(() => readOptions(['system', ...args.split(' ')], 42)).toThrow(message);
  });

  it('are removed from the arguments for Jest', () => {
    const args = ['system', '--stall', '--no-skips', '--all', 'test/a', '--keep', 'f', '-t', 'one'];
    expect(readOptions(args, 42)).toEqual({
      set: 'system',
      dependencies: null,
      release: null,
      stallSeed: 42,
      allowsSkips: false,
      isFull: true,
      isGate: false,
      part: null,
      since: null,
      listsOnly: false,
      keep: 'f',
      recordsDurations: false,
      jest: ['test/a', '-t', 'one'],
    });
    expect(readOptions(['quick', '--stall', '5'], 42)).toMatchObject({ stallSeed: 5, jest: [] });
    expect(() => readOptions(['all'], 1)).toThrow('quick or system');
    expect(readOptions(['quick', '--gate'], 42)).toMatchObject({ isGate: true, jest: [] });
    expect(() => readOptions(['quick', '--gate', '--all'], 1)).toThrow('exclude each other');
    expect(readOptions(['system', '--part', 'reads', '--since', 'abc', '--list'], 1)).toMatchObject(
      { part: 'reads', since: 'abc', listsOnly: true, jest: [] },
    );
    expect(() => readOptions(['system', '--part', '--all'], 1)).toThrow('need a value');
    expect(() => readOptions(['quick', '--part', 'reads'], 1)).toThrow('only to the system set');
  });
});
