// Each function returns the output of Prometheus's `promtool`, and throws it if the check fails.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

function promtool(...args: string[]): string {
  const { status, stdout, stderr, error } = spawnSync('promtool', args, { encoding: 'utf8' });
  if (error) throw error;
  if (status !== 0) throw new Error(`promtool ${args.join(' ')}:\n${stdout}${stderr}`);
  return stdout + stderr;
}

function withFile(content: object, check: (file: string) => string): string {
  const folder = mkdtempSync(join(tmpdir(), 'metad-promtool-'));
  try {
    const file = join(folder, 'input.yml');
    writeFileSync(file, JSON.stringify(content));
    return check(file);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Does not open the files that the configuration names, whose paths are those of another machine. */
export const checkPrometheusConfig = (file: string): string =>
  promtool('check', 'config', '--syntax-only', file);

export const checkRules = (file: string): string =>
  promtool('check', 'rules', '--lint-fatal', file);

export function checkExpressions(expressions: readonly string[]): string {
  const rules = expressions.map((expr, at) => ({ record: `expression_${at}`, expr }));
  return withFile({ groups: [{ name: 'expressions', rules }] }, checkRules);
}

/** Runs one test group, in the format of `promtool test rules`, against a file of rules. */
export const testRules = (file: string, test: object): string =>
  withFile({ rule_files: [file], tests: [test] }, (tests) => promtool('test', 'rules', tests));
