/**
 * Describes the suites of the system set. Everything is read from the suites themselves, so a new
 * suite appears in no list.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { packageRoot } from '../cluster/process/metad-node.js';
import { readDurations } from './durations.js';

export interface Suite {
  /** The path in the repository. All other paths here are relative to the repository too. */
  readonly path: string;
  readonly seconds: number;
  /** The files and folders that a `// @covers` comment in the suite lists. */
  readonly covers: readonly string[];
  /** The files and folders that the suite or its helpers import, or name in a string. */
  readonly inputs: readonly string[];
  /** The programs that the suite or its helpers pass to `missingProgram`. */
  readonly programs: readonly string[];
}

/** The time that is assumed for a suite until its own is recorded. */
const unrecordedSeconds = 120;

/** Matches a string up to its end or its first placeholder, if it looks like a path. */
const PATH_LITERAL =
  /['`](?:\$\{\w+\}\/)?((?:\.\.?|docs|deploy|examples|test)\/[\w./-]*|README\.md|Dockerfile|docker-compose\.yml)/g;

const root = packageRoot();
const matchesOf = (text: string, pattern: RegExp): string[] =>
  Array.from(text.matchAll(pattern), ([, match = '']) => match);

/** Returns the path that a string in `file` names, or null if it names no particular part of the repository. */
function resolveLiteral(file: string, literal: string): string | null {
  const isRelative = literal.startsWith('.') || existsSync(join(root, dirname(file), literal));
  const path = join(isRelative ? dirname(file) : '', literal).replace(/\/$/, '');
  if (path.startsWith('.') || `${file}/`.startsWith(`${path}/`)) return null;
  return [path.replace(/\.js$/, '.ts'), path].find((one) => existsSync(join(root, one))) ?? null;
}

type Source = Omit<Suite, 'path' | 'seconds'>;
/** Most helpers belong to many suites, so each file is read only once. */
const knownSources = new Map<string, Source>();

function readSource(file: string): Source {
  const source = knownSources.get(file) ?? parseSource(file);
  knownSources.set(file, source);
  return source;
}

function parseSource(file: string): Source {
  const text = readFileSync(join(root, file), 'utf8');
  return {
    covers: matchesOf(text, /^\/\/ @covers (.+)$/gm).flatMap((line) => line.split(' ')),
    inputs: matchesOf(text, PATH_LITERAL).flatMap((literal) => resolveLiteral(file, literal) ?? []),
    programs: matchesOf(text, /\bmissingProgram\('([\w-]+)'/g),
  };
}

const isHelper = (path: string): boolean => /^test\/.*(?<!\.spec)\.(ts|mjs)$/.test(path);

function readSuite(path: string, seconds = unrecordedSeconds): Suite {
  const files = new Set([path]);
  // The iteration also visits the files that it adds.
  for (const file of files) {
    for (const helper of readSource(file).inputs.filter(isHelper)) files.add(helper);
  }
  const sources = [...files].map(readSource);
  return {
    path,
    seconds,
    covers: readSource(path).covers,
    inputs: [...new Set(sources.flatMap(({ inputs }) => inputs))],
    programs: [...new Set(sources.flatMap(({ programs }) => programs))],
  };
}

/** Returns the sorted paths of a set's suites that Jest selects with `args`. */
export function listSuites(set: 'quick' | 'system', args: readonly string[] = []): string[] {
  const jest = join(root, 'node_modules/jest/bin/jest.js');
  const listing = execFileSync(process.execPath, [jest, ...args, '--listTests', '--json'], {
    cwd: root,
    env: { ...process.env, METAD_TEST_SET: set },
    encoding: 'utf8',
  });
  return (JSON.parse(listing) as string[]).map((path) => relative(root, path)).sort();
}

export function readSystemSuites(args: readonly string[] = []): Suite[] {
  const recorded = readDurations()['system'] ?? {};
  return listSuites('system', args).map((path) => readSuite(path, recorded[path]));
}

/** Returns the suites of both sets that cover a dependency, such as `node_modules/typeorm`. */
export function readDependencySuites(args: readonly string[] = []): Suite[] {
  const { quick = {}, system = {} } = readDurations();
  return [...new Set([...listSuites('quick', args), ...listSuites('system', args)])]
    .filter((path) => readSource(path).covers.some(isDependency))
    .map((path) => readSuite(path, system[path] ?? quick[path]));
}

export const isDependency = (path: string): boolean => path.startsWith('node_modules/');
export const isCoreSuite = ({ path }: Suite): boolean => path.endsWith('.core.spec.ts');
export const bootsMachines = ({ path }: Suite): boolean => path.endsWith('.machine.spec.ts');
export const totalSeconds = (suites: readonly Suite[]): number =>
  suites.reduce((sum, { seconds }) => sum + seconds, 0);
