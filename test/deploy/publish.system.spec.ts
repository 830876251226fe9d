import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';

const repository = join(import.meta.dirname, '../..');

describe('npm run packages:publish', () => {
  it('prints the planned steps, and runs none without --really', () => {
    const program = join(repository, 'tools/packages/publish.mjs');
    const env = { ...process.env, PATH: '/usr/bin:/bin' };
    const run = spawnSync(process.execPath, [program], { env, encoding: 'utf8' });
    // test/system/go tests the steps that a Go module with a public address adds.
    const steps = run.stdout.split('\n').filter((line) => /^\d\. (?!.*libs\/go)/.test(line));
    expect(run.status).toBe(0);
    expect(steps.map((step) => step.split(' ').slice(1, 3).join(' '))).toEqual([
      'npm publish',
      'npm publish',
      'npm publish',
      'docker build',
      'docker push',
      'helm push',
      'git tag',
      'git push',
    ]);
    expect(run.stderr).toContain('--images must name the registry');
  });

  it('runs no step when a precondition fails, even with --really', () => {
    const program = join(repository, 'tools/packages/publish.mjs');
    const run = spawnSync(process.execPath, [program, '--really'], { encoding: 'utf8' });
    expect(run).toMatchObject({ status: 1, stdout: '' });
  });
});
