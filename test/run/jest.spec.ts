import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { runJest } from './jest.js';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'metad-run-jest-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Runs a stand-in for Jest that writes `results`, if there are any, and then runs `ending`. */
function runStandIn(results: string | null, ending: string) {
  const program = join(folder, 'jest.cjs');
  const write = `require('fs').writeFileSync(
    process.argv.at(-1).replace('--outputFile=', ''), ${JSON.stringify(results)});`;
  writeFileSync(program, `${results === null ? '' : write}${ending}`);
  return runJest({ program, args: [], cwd: folder, env: {}, folder });
}

const resultsWith = (status: string) => JSON.stringify({ testResults: [{ status }] });

describe('a run of Jest', () => {
  it.each([
    ['passed', 0],
    ['failed', 1],
  ])('returns a suite that %s without an error of its own', async (status, code) => {
    expect(await runStandIn(resultsWith(status), `process.exit(${code})`)).toEqual({
      suites: [{ status, cpuSeconds: 0 }],
      error: null,
    });
  });

  it("adds each suite's CPU time to its result", async () => {
    const results = JSON.stringify({ testResults: [{ name: 'a' }, { name: 'b' }] });
    const record = `require('fs').writeFileSync(process.env.METAD_TEST_CPU_FILE, '["b",2]\\n["a",1.5]\\n')`;
    expect((await runStandIn(results, record)).suites).toEqual([
      { name: 'a', cpuSeconds: 1.5 },
      { name: 'b', cpuSeconds: 2 },
    ]);
  });

  it("raises the optimizer's threshold with a flag that this version of Node has", async () => {
    const check = `require('assert').match(process.execArgv.join(), /interrupt-budget=|for-turbofan=/)`;
    expect(await runStandIn(resultsWith('passed'), check)).toMatchObject({ error: null });
  });

  it.each([
    [null, 'process.exit(0)', 'Jest exited with code 0 and wrote no results'],
    ['{"testRes', 'process.exit(1)', 'Jest exited with code 1 and wrote no results'],
    [null, 'process.kill(process.pid, 9)', 'Jest was killed by SIGKILL and wrote no results'],
    [
      resultsWith('passed'),
      'process.exit(7)',
      'Jest exited with code 7, but reported no failed suite',
    ],
  ])('fails with the results %s after %s', async (results, ending, error) => {
    expect(await runStandIn(results, ending)).toMatchObject({ error });
  });
});
