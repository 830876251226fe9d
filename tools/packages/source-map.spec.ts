import { readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { expect, it } from '@jest/globals';
import { transformSync } from 'esbuild';
import { findOrigins } from './source-map.mjs';

it("finds the same origins as Node's SourceMap", () => {
  const text = readFileSync(new URL('bundle.mjs', import.meta.url), 'utf8');
  const options = { sourcefile: 'bundle.mjs', sourcemap: true, minify: true, lineLimit: 500 };
  const generated = transformSync(text, options);
  const map = JSON.parse(generated.map);
  const places = generated.code
    .split('\n')
    .flatMap((line, at) =>
      [...line.matchAll(/\w\(/g)].map(({ index }) => ({ line: at + 1, column: index + 1 })),
    );
  const reference = new SourceMap(map);
  const found = findOrigins(map, places);
  const mapped = places.filter((_, at) => found[at] !== null);
  expect(mapped.length).toBeGreaterThan(places.length * 0.8);
  expect(found.filter((origin) => origin !== null)).toEqual(
    mapped.map(({ line, column }) => {
      const entry = reference.findEntry(line - 1, column - 1);
      const { originalSource: source, originalLine, originalColumn } = entry;
      return { source, line: originalLine + 1, column: originalColumn + 1 };
    }),
  );
  expect(findOrigins(map, [{ line: 10_000, column: 1 }])).toEqual([null]);
});
