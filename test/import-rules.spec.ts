// A rule whose pattern names a folder that has moved forbids nothing, and nothing reports that.
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';

const root = join(import.meta.dirname, '..');
const { forbidden } = createRequire(import.meta.url)('../.dependency-cruiser.cjs');

const pathsIn = (folder) =>
  readdirSync(join(root, folder), { recursive: true }).map((path) => `${folder}/${path}`);

/** Returns one pattern for each choice among the alternatives, because each must match a file. */
function alternativesOf(pattern) {
  const group = /\((?!\?)([^()]*)\)\??/.exec(pattern);
  if (group === null) return [pattern];
  const [before, after] = [
    pattern.slice(0, group.index),
    pattern.slice(group.index + group[0].length),
  ];
  const choices = group[1].split('|').map((choice) => alternativesOf(before + choice + after));
  return [...new Set(choices.flat())];
}

const patterns = forbidden.flatMap(({ name, from, to }) =>
  [from.path, from.pathNot, to.path, to.pathNot]
    .flatMap((paths) => paths ?? [])
    .flatMap((path) => alternativesOf(path.replace('$1', '[^/]+')))
    .map((pattern) => ({ name, pattern })),
);

describe('the import rules', () => {
  it('name only files that exist', () => {
    const packages = ['typeorm', 'zod', 'xxhash-wasm', '@nestjs/core', '@nats-io/jetstream'];
    const folders = ['src', 'libs', 'migrations', 'tools'];
    const paths = [...folders, ...packages.map((name) => `node_modules/${name}`)].flatMap(pathsIn);
    const unmatched = new Set(
      [...new Set(patterns.map(({ pattern }) => pattern))].filter((pattern) => {
        const expression = new RegExp(pattern);
        return !paths.some((path) => expression.test(path));
      }),
    );
    expect(patterns.filter(({ pattern }) => unmatched.has(pattern))).toEqual([]);
  });

  it('give a layer to every folder of the node and to every library in TypeScript', () => {
    const names = forbidden.map(({ name }) => name);
    const withoutLayer = ['src', 'libs'].flatMap((top) =>
      readdirSync(join(root, top), { withFileTypes: true })
        .filter((entry) => entry.isDirectory())
        .filter(({ name }) => !names.includes(`${top}-${name}-imports-lower-layers-only`))
        .map(({ name }) => `${top}/${name}`),
    );
    expect(withoutLayer).toEqual(['src/cli', 'src/testing', 'libs/go']);
  });
});
