import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { describe, expect, it } from '@jest/globals';

const ROOT = join(import.meta.dirname, '..');
const SKIPPED_FOLDERS = new Set(['node_modules', 'dist', 'golden', 'out']);

function sourcesIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return SKIPPED_FOLDERS.has(entry.name) ? [] : sourcesIn(path);
    return /\.(tsx?|mjs)$/.test(entry.name) ? [relative(ROOT, path).replaceAll('\\', '/')] : [];
  });
}

const sources = ['src', 'libs', 'migrations', 'tools', 'test', 'benchmark'].flatMap((folder) =>
  sourcesIn(join(ROOT, folder)),
);
const containing = (pattern: RegExp) => (path: string) =>
  pattern.test(readFileSync(join(ROOT, path), 'utf8'));

describe('the repository', () => {
  it('has no top-level file whose name needs quoting in a shell', () => {
    expect(readdirSync(ROOT).filter((name) => !/^[\w.-]+$/.test(name))).toEqual([]);
  });

  it('lists the exports of every index file by name', () => {
    const indexes = sources.filter((path) => path.endsWith('/index.ts'));
    expect(indexes.filter(containing(/export \*/))).toEqual([]);
  });

  it('has no skipped or focused test and no marker of unfinished work', () => {
    const markers = [
      /\b(it|test|describe)\.(skip|only|todo)\b/,
      /\bxit\(/,
      /@ts-(ignore|nocheck)/,
      /\b(TO[D]O|FIX[M]E)\b/,
    ];
    const checked = sources.filter((path) => !/(tidy.spec|fixtures\/needs)\.ts$/.test(path));
    expect(markers.flatMap((marker) => checked.filter(containing(marker)))).toEqual([]);
  });
});
