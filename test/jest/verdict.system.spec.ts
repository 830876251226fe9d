// Runs Jest on planted suites with our reporters, and judges its results as `.ci/run` does.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';

const root = join(import.meta.dirname, '../..');

let folder;
beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'metad-verdict-')));
});
afterEach(() => rmSync(folder, { recursive: true }));

const run = (program, ...args) =>
  spawnSync(process.execPath, [join(root, program), ...args], { cwd: folder, encoding: 'utf8' });

function runJest(suites, { output = 'results', flags = [], workerIdleMemoryLimit = '1GB' } = {}) {
  for (const [name, code] of Object.entries(suites)) {
    writeFileSync(join(folder, `${name}.test.js`), `const fs = require('fs'); ${code}`);
  }
  const config = JSON.stringify({
    rootDir: folder,
    cacheDirectory: join(folder, 'cache'),
    transform: {},
    reporters: [join(root, 'test/jest/worker-exit-reporter.mjs')],
    testResultsProcessor: join(root, 'test/jest/plain-results.cjs'),
    workerIdleMemoryLimit,
  });
  const args = ['--config', config, '--maxWorkers=1', '--json', `--outputFile=${output}`];
  return run('node_modules/jest/bin/jest.js', ...args, ...flags);
}

const judge = (...args) => run('.ci/summary.mjs', ...args);
const verdict = (status, text) => ({ status, stdout: expect.stringMatching(text) });

const once = (act) => `it('passes the second time', () => {
  if (fs.existsSync('tried')) return;
  fs.writeFileSync('tried', '');
  ${act};
});`;
const FAILS = `it('fails', () => expect(1).toBe(2));`;
const PASSES = `it('passes', () => expect(1).toBe(1));`;

it('fails if a worker exits, although Jest repeats the suite and it passes', () => {
  const error = 'a worker of Jest exited with code 3 while Jest ran exits.test.js';
  expect(runJest({ exits: once('process.exit(3)') })).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(error),
  });
  expect(judge('results')).toMatchObject(verdict(1, `${error}[^]*1 passed, 1 failed`));
  expect(judge('--may-repeat', 'results').status).toBe(1);
});

it('reports a worker that a signal has killed', () => {
  runJest({ killed: once(`process.kill(process.pid, 'SIGKILL')`) });
  expect(judge('results')).toMatchObject(verdict(1, 'killed by SIGKILL while Jest ran killed'));
});

it('accepts the replacement of a worker at its memory limit', () => {
  const code = `it('records its worker', () => fs.appendFileSync('pids', process.pid + ' '));`;
  runJest({ first: code, second: code }, { workerIdleMemoryLimit: '1KB' });
  expect(judge('results')).toMatchObject(verdict(0, '^2 passed, 0 failed'));
  const pids = readFileSync(join(folder, 'pids'), 'utf8').trim().split(' ');
  expect(new Set(pids).size).toBeGreaterThan(1);
});

it('passes a suite that fails only once, and names it with its first failure', () => {
  runJest({ flaky: once(`throw new Error('bad luck')`), steady: PASSES });
  expect(judge('--may-repeat', 'results').status).toBe(0);
  runJest({}, { output: 'results.again', flags: ['--onlyFailures'] });
  expect(judge('results')).toMatchObject(
    verdict(0, 'flaky suites[^]*flaky.test.js[^]*bad luck[^]*2 passed, 0 failed'),
  );
});

it('counts failed and skipped tests, suites that do not load, and runs without results', () => {
  const skip = 'skip';
  runJest({ fails: FAILS + PASSES, skips: `it.${skip}('waits', () => {});`, broken: '(' });
  expect(judge('results', 'missing')).toMatchObject(
    verdict(1, 'skips.test.js: waits[^]*wrote no results[^]*1 passed, 4 failed'),
  );
});
