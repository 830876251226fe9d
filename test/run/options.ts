import type { DependencyVersions } from './installations.js';

export interface RunOptions {
  readonly set: 'quick' | 'system';
  /** The seed that decides which processes are suspended and for how long, or null for none. */
  readonly stallSeed: number | null;
  readonly allowsSkips: boolean;
  /** If true, the suites also run the tests that only a release has to pass. */
  readonly isFull: boolean;
  /** If true, the system suites are selected within a budget, and a failed suite runs once more. */
  readonly isGate: boolean;
  /** The only part of the system set that runs, or null for all parts. */
  readonly part: string | null;
  /** If not null, only the core and the system suites that the changes since this commit affect run. */
  readonly since: string | null;
  /** If not null, the suites that cover a dependency run against the packages, installed with these. */
  readonly dependencies: DependencyVersions | null;
  /** The release whose packages are installed for `dependencies`, or null for this checkout. */
  readonly release: string | null;
  /** If true, the selected system suites are printed, and none runs. */
  readonly listsOnly: boolean;
  /** The file in which the results are saved, or null. */
  readonly keep: string | null;
  /** If true, the times of the suites are saved in `durations.json`. */
  readonly recordsDurations: boolean;
  /** The remaining arguments, which are passed to Jest. */
  readonly jest: readonly string[];
}

export function readOptions([set, ...args]: readonly string[], randomSeed: number): RunOptions {
  if (set !== 'quick' && set !== 'system') throw new Error('name a set of tests: quick or system');
  const jest = [...args];
  /** Removes a flag and its value, if one matches. Returns the value, or null without the flag. */
  const take = (flag: string, value: RegExp | null = null): string | null => {
    const at = jest.indexOf(flag);
    if (at < 0) return null;
    const given = value?.test(jest[at + 1] ?? '') === true;
    const [, found = ''] = jest.splice(at, given ? 2 : 1);
    return found;
  };
  const stall = take('--stall', /^\d+$/);
  const isFull = take('--all') !== null;
  const isGate = take('--gate') !== null;
  if (isFull && isGate) throw new Error('--all and --gate exclude each other');
  const part = take('--part', /^[^-]/);
  const since = take('--since', /^[^-]/);
  const listsOnly = take('--list') !== null;
  if (part === '' || since === '') throw new Error('--part and --since need a value');
  if (set === 'quick' && (part !== null || since !== null || listsOnly)) {
    throw new Error('--part, --since and --list apply only to the system set');
  }
  const dependencies = take('--dependencies', /^[^-]/);
  const release = take('--release', /^[^-]/);
  if (dependencies !== null && dependencies !== 'newest' && dependencies !== 'oldest')
    throw new Error('--dependencies needs the value newest or oldest');
  if (dependencies !== null && (set === 'quick' || isGate || part !== null || since !== null))
    throw new Error(
      '--dependencies applies only to the system set, without --gate, --part or --since',
    );
  if (release !== null && dependencies === null) throw new Error('--release needs --dependencies');
  return {
    set,
    stallSeed: stall === null ? null : Number(stall || randomSeed),
    allowsSkips: take('--no-skips') === null,
    isFull,
    isGate,
    part,
    since,
    dependencies,
    release,
    listsOnly,
    keep: take('--keep', /./),
    recordsDurations: take('--record') !== null,
    jest,
  };
}
