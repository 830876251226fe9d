// @covers test/jest jest.config.mjs
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import ownConfig from '../../jest.config.mjs';
import { runJest } from './jest.js';

const root = join(import.meta.dirname, '../..');
const program = join(root, 'node_modules/jest/bin/jest.js');

let folder;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'metad-worker-exit-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Writes the suites, and returns the arguments that run them in one worker with our reporters. */
function prepareSuites(suites, workerIdleMemoryLimit = '1GB') {
  for (const [name, code] of Object.entries(suites)) {
    writeFileSync(join(folder, `${name}.test.js`), `const fs = require('fs'); ${code}`);
  }
  // The default reporter would print the planted failures among the results of the real run.
  const reporters = ownConfig.reporters
    .filter((name) => name !== 'default')
    .map((name) => name.replace('<rootDir>', root));
  const config = { rootDir: folder, transform: {}, reporters, workerIdleMemoryLimit };
  return ['--config', JSON.stringify(config), '--maxWorkers=1'];
}

const run = (args) => runJest({ program, args, cwd: folder, env: {}, folder });
const statusesOf = (suites) => suites.map(({ status }) => status).sort();

const EXITS_ONCE = `it('passes in the second worker', () => {
  if (fs.existsSync('exited')) return;
  fs.writeFileSync('exited', '');
  process.exit(3);
});`;
const EXIT_ERROR = 'a worker of Jest exited with code 3 while Jest ran exits.test.js';

it('fails Jest if a worker exits, although the repeated suite passes', () => {
  const args = [program, ...prepareSuites({ exits: EXITS_ONCE }), '--json'];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: folder,
    encoding: 'utf8',
  });
  expect(JSON.parse(stdout)).toMatchObject({ numPassedTests: 1, numFailedTests: 0 });
  expect(stderr).toContain(EXIT_ERROR);
  expect(status).toBe(1);
});

it('reports the exit beside a failed suite, which the gate may pass when it repeats it', async () => {
  const fails = `it('fails', () => expect(1).toBe(2));`;
  const { suites, error } = await run(prepareSuites({ exits: EXITS_ONCE, fails }));
  expect(statusesOf(suites)).toEqual(['failed', 'passed']);
  expect(error).toBe(EXIT_ERROR);
});

it('reports a worker that a signal has killed', async () => {
  const killed = `it('is killed', () => process.kill(process.pid, 'SIGKILL'));`;
  const { error } = await run(prepareSuites({ killed }));
  expect(error).toBe('a worker of Jest was killed by SIGKILL while Jest ran killed.test.js');
});

it('accepts the replacement of a worker at its memory limit', async () => {
  const code = `it('records its worker', () => fs.appendFileSync('pids', process.pid + ' '));`;
  const { suites, error } = await run(prepareSuites({ first: code, second: code }, '1KB'));
  expect(statusesOf(suites)).toEqual(['passed', 'passed']);
  expect(error).toBeNull();
  const pids = readFileSync(join(folder, 'pids'), 'utf8').trim().split(' ');
  expect(new Set(pids).size).toBeGreaterThan(1);
});
