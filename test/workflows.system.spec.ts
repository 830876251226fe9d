import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { describeWith, missingProgram } from './fixtures/needs.js';

const root = join(import.meta.dirname, '..');

// actionlint passes the commands of a workflow to ShellCheck, but only if that is installed.
describeWith(missingProgram('actionlint') ?? missingProgram('shellcheck'), 'actionlint', () => {
  it('accepts every GitHub workflow', () => {
    const { status, stdout, stderr } = spawnSync('actionlint', { cwd: root, encoding: 'utf8' });
    expect(stdout + stderr).toBe('');
    expect(status).toBe(0);
  });
});

it('runs the gate with the whole git history and micromamba', () => {
  const { jobs } = parse(readFileSync(join(root, '.github/workflows/gate.yml'), 'utf8'));
  const stepOf = (action) => jobs.gate.steps.find(({ uses }) => uses?.startsWith(`${action}@`));
  expect(stepOf('actions/checkout').with['fetch-depth']).toBe(0);
  expect(stepOf('mamba-org/setup-micromamba')).toBeDefined();
  expect(jobs.gate.steps.at(-1)).toEqual({ run: '.ci/run' });
});
