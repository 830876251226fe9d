import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { ERROR_CODES, MetadError, type ErrorCode } from '@metad/contract';
import { generatedSamples } from './samples.js';

const page = (name: string): string =>
  readFileSync(join(import.meta.dirname, '../../docs', name), 'utf8');
// The test runs the built generator, because Jest cannot load metactl's command-line parser.
const generator = join(import.meta.dirname, '../../dist/test/reference/main.js');
const rowsOf = (text: string): string[] => text.split('\n').filter((line) => line.startsWith('| '));

describe('the reference', () => {
  it('matches what `npm run docs` generates from the code', () => {
    const folder = mkdtempSync(join(tmpdir(), 'metad-reference-'));
    execFileSync(process.execPath, [generator, folder], { stdio: ['ignore', 'ignore', 'inherit'] });
    const generated = readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.md'))
      .sort();
    expect(generated).toEqual([
      'limits.md',
      'reference/commands-and-events.md',
      'reference/configuration.md',
      'reference/errors.md',
      'reference/metactl.md',
      'reference/metrics.md',
    ]);
    for (const name of generated) expect(page(name)).toBe(readFileSync(join(folder, name), 'utf8'));
    rmSync(folder, { recursive: true });
  });

  it.each(generatedSamples())('includes the current sample %s', (path, text) => {
    expect(page(`../${path}`)).toBe(text);
  });

  it('has a row for every error, with its status and whether to retry', () => {
    const rows = rowsOf(page('reference/errors.md'))
      .map((row) => row.split('|').map((cell) => cell.trim()))
      .filter(([, status]) => /^\d+$/.test(status ?? ''))
      .map(([, status, code, retry]) => [code?.replaceAll('`', ''), Number(status), retry]);
    const expected = Object.entries(ERROR_CODES).map(([code, { status, retryable }]) => [
      code,
      status,
      retryable ? 'yes' : 'no',
    ]);
    expect(rows.sort()).toEqual(expected.sort());
  });

  it('treats every error except OUTCOME_UNKNOWN as definite', () => {
    const codes = Object.keys(ERROR_CODES) as ErrorCode[];
    const open = codes.filter((code) => !new MetadError(code, '').definite);
    expect(open).toEqual(['OUTCOME_UNKNOWN']);
  });
});
