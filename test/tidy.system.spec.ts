import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { describe, expect, it } from '@jest/globals';

const ROOT = join(import.meta.dirname, '..');
const SKIPPED_FOLDERS = new Set(['node_modules', 'dist', 'golden', 'out']);

function sourcesIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return SKIPPED_FOLDERS.has(entry.name) ? [] : sourcesIn(path);
    return /\.(tsx?|[cm]js)$/.test(entry.name) ? [relative(ROOT, path).replaceAll('\\', '/')] : [];
  });
}

const sources = ['src', 'libs', 'migrations', 'tools', 'test', 'benchmark'].flatMap((folder) =>
  sourcesIn(join(ROOT, folder)),
);
const read = (path: string) => readFileSync(join(ROOT, path), 'utf8');
const containing = (pattern: RegExp) => (path: string) => pattern.test(read(path));

describe('the repository', () => {
  it('has no top-level file whose name needs quoting in a shell', () => {
    expect(readdirSync(ROOT).filter((name) => !/^[\w.-]+$/.test(name))).toEqual([]);
  });

  it('lists the exports of every index file by name', () => {
    const indexes = sources.filter((path) => path.endsWith('/index.ts'));
    expect(indexes.filter(containing(/export \*/))).toEqual([]);
  });

  it('names a file after its class if it exports no other value', () => {
    const letters = (name: string) => name.toLowerCase().replace(/\.tsx?$|[.-]/g, '');
    const misnamed = sources.filter((path) => {
      if (!/^(src|libs|tools)\//.test(path)) return false;
      const values =
        read(path).match(/^export (abstract |async )?(class|function|const)\b.*/gm) ?? [];
      // An error class stays in the file of the interface whose methods throw it.
      const [, name] = /\bclass (\w+)\b(?! extends \w*Error)/.exec(values[0] ?? '') ?? [];
      return values.length === 1 && name !== undefined && letters(name) !== letters(basename(path));
    });
    expect(misnamed).toEqual([]);
  });

  // Oxlint does not know that decorator metadata turns the types of parameters into values.
  it('imports with `import type` what a file without decorators uses only as a type', () => {
    const { stdout } = spawnSync(
      join(ROOT, 'node_modules/.bin/oxlint'),
      ['--config=test/type-imports.oxlintrc.json', '--format=json'],
      { cwd: ROOT, encoding: 'utf8', maxBuffer: Infinity },
    );
    const files = JSON.parse(stdout).diagnostics.map(({ filename }) => filename);
    expect(files.filter((path) => !/^\s*@[A-Z][\w.]*[(<]/m.test(read(path)))).toEqual([]);
  });

  // The metadata of a decorated method refers to its parameter types by name. `Request` and
  // `Response` would then be the global classes, which make Node load its HTTP client at startup.
  it('has no controller that imports Request or Response, instead of `* as express`', () => {
    const controllers = sources.filter((path) => /^src\/.*\.controller\.ts$/.test(path));
    const namedImport = /^import [^;]*\b(Request|Response)\s*[,}]/m;
    expect(controllers.filter(containing(namedImport))).toEqual([]);
  });

  const pages = ['ARCHITECTURE.md', 'CONTRIBUTING.md', 'test/README.md'];
  it.each(pages)('has the names that %s mentions', (page) => {
    const words = new Set(sources.flatMap((path) => read(path).match(/\w+/g) ?? []));
    const quoted = [...read(page).matchAll(/`@?([\w./-]+)(\(\.*\))?`/g)].map(
      ([, name = '']) => name,
    );
    const identifiers = quoted.filter((name) => /^[\w.]*[A-Z][\w.]*$/.test(name));
    expect(identifiers.filter((name) => !name.split('.').every((word) => words.has(word)))).toEqual(
      [],
    );
    const files = quoted.filter((name) => name.endsWith('.ts'));
    expect(files.filter((name) => !sources.some((path) => path.endsWith(name)))).toEqual([]);
  });

  it('has no skipped or focused test and no marker of unfinished work', () => {
    const markers = [
      /\b(it|test|describe)\.(skip|only|todo)\b/,
      /\bxit\(/,
      /@ts-(ignore|nocheck)/,
      /\b(TO[D]O|FIX[M]E)\b/,
    ];
    const checked = sources.filter((path) => !/(tidy.system.spec|fixtures\/needs)\.ts$/.test(path));
    expect(markers.flatMap((marker) => checked.filter(containing(marker)))).toEqual([]);
  });
});
