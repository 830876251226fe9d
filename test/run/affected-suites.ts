/**
 * Finds the system suites that a change affects. System suites start built programs, so their
 * imports do not show what they test. Their folders do: `test/system/projection` tests
 * `src/projection` and `libs/projection`.
 */
import { isDependency, type Suite } from './suites.js';

/** An input of more suites than this is a common fixture, for which the core stands in. */
const inputUsersMax = 30;

/**
 * Returns the folders of a file below the top of its package. The first is the file's area. For example,
 * `libs/projection/src/rebuild/swap.ts` and `test/system/projection/rebuild/replays.long.spec.ts` both give
 * `projection` and `rebuild`.
 */
export function foldersOf(file: string): string[] {
  const [, inside = ''] =
    /^(?:src|tools|examples|test\/system|libs(?=\/)|(?=deploy))\/?(.*)\//.exec(file) ?? [];
  return inside.split('/').filter((folder) => folder !== '' && folder !== 'src');
}

const contains = (folder: string, file: string): boolean => `${file}/`.startsWith(`${folder}/`);

function commonDepth(a: readonly string[], b: readonly string[]): number {
  const at = a.findIndex((folder, depth) => folder !== b[depth]);
  return at < 0 ? a.length : at;
}

/** Returns how closely a suite tests a file: 0 if not at all, and more for a narrower match. */
function closeness(suite: Suite, file: string): number {
  // Many suites import a package, so those that test its private parts come first.
  if (isDependency(file)) return suite.covers.includes(file) ? Number.MAX_SAFE_INTEGER : 0;
  if (file === suite.path) return Number.MAX_SAFE_INTEGER - 1;
  if (file.endsWith('.spec.ts')) return 0;
  const named = [...suite.covers, ...suite.inputs].filter((path) => contains(path, file));
  // A page affects only the suites that read it.
  const area = file.endsWith('.md') ? 0 : commonDepth(foldersOf(suite.path), foldersOf(file));
  return Math.max(area, ...named.map((path) => Math.max(1, foldersOf(`${path}/`).length)));
}

function withoutCommonInputs(suites: readonly Suite[]): Suite[] {
  const users = new Map<string, number>();
  for (const input of suites.flatMap(({ inputs }) => inputs)) {
    users.set(input, (users.get(input) ?? 0) + 1);
  }
  const isSpecific = (input: string): boolean => (users.get(input) ?? 0) <= inputUsersMax;
  return suites.map((suite) => ({ ...suite, inputs: suite.inputs.filter(isSpecific) }));
}

/**
 * Returns the suites that `changes` affect. Each change is a list of files, and the newest is first.
 * The suites are ordered by the newest change that affects them, then by closeness, and then by time.
 */
export function affectedSuites(
  changes: readonly (readonly string[])[],
  suites: readonly Suite[],
): Suite[] {
  const remaining = new Set(withoutCommonInputs(suites));
  return changes.flatMap((files) => {
    const affected = [...remaining]
      .map((suite) => ({
        suite,
        rank: Math.max(0, ...files.map((file) => closeness(suite, file))),
      }))
      .filter(({ rank }) => rank > 0)
      .sort((a, b) => b.rank - a.rank || a.suite.seconds - b.suite.seconds)
      .map(({ suite }) => suite);
    for (const suite of affected) remaining.delete(suite);
    return affected;
  });
}
