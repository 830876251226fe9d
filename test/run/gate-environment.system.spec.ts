// @covers test/jest
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { runJest } from './jest.js';

const root = join(import.meta.dirname, '../..');
const folder = mkdtempSync(join(tmpdir(), 'metad-gate-environment-'));
afterAll(() => rmSync(folder, { recursive: true }));

it.each([
  ['1', 'pending'],
  ['', 'passed'],
])('with METAD_TEST_GATE=%j, a test after a failed one is %s', async (value, status) => {
  const tests = `it('a', () => {}); it('b', () => expect(1).toBe(2)); it('c', () => {});`;
  writeFileSync(join(folder, 'three.test.js'), tests);
  const testEnvironment = join(root, 'test/jest/gate-environment.mjs');
  const config = { rootDir: folder, transform: {}, reporters: [], testEnvironment };
  const { suites } = await runJest({
    program: join(root, 'node_modules/jest/bin/jest.js'),
    args: ['--config', JSON.stringify(config)],
    cwd: folder,
    env: { METAD_TEST_GATE: value },
    folder,
  });
  expect(suites[0].assertionResults.map((test) => test.status)).toEqual([
    'passed',
    'failed',
    status,
  ]);
});
