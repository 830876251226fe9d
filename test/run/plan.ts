import { packageRoot } from '../cluster/process/metad-node.js';
import { affectedSuites } from './affected-suites.js';
import { readChanges } from './changes.js';
import { gateSecondsMax, selectForGate } from './gate.js';
import type { RunOptions } from './options.js';
import { partOf, partsOf } from './parts.js';
import { isCoreSuite, totalSeconds, type Suite } from './suites.js';

/** The suites of the system set that one run executes. */
export interface Plan {
  readonly selected: readonly Suite[];
  /** The affected suites that the gate has no time for, the most recently affected first. */
  readonly leftOut: readonly Suite[];
}

export function planRun(
  { isGate, part, since }: Pick<RunOptions, 'isGate' | 'part' | 'since'>,
  all: readonly Suite[],
): Plan {
  const suites = part === null ? all : all.filter((suite) => partOf(suite) === part);
  if (suites.length === 0) {
    throw new Error(`the system set has no part "${part}", but only ${partsOf(all).join(', ')}`);
  }
  if (!isGate && since === null) return { selected: suites, leftOut: [] };
  const affected = affectedSuites(readChanges(packageRoot(), since), suites);
  const selected = isGate
    ? selectForGate(suites, affected)
    : [...suites.filter(isCoreSuite), ...affected.filter((suite) => !isCoreSuite(suite))];
  const paths = new Set(selected.map(({ path }) => path));
  return { selected, leftOut: affected.filter(({ path }) => !paths.has(path)) };
}

export function formatPlan({ selected, leftOut }: Plan): string[] {
  const section = (title: string, suites: readonly Suite[]): string[] => [
    `${title} (${suites.length} suites, ${totalSeconds(suites)} s):`,
    ...suites.map(({ seconds, path }) => `${String(seconds).padStart(6)} s  ${path}`),
  ];
  const reason = `affected, but left out by the gate, whose budget is ${gateSecondsMax} s`;
  return [
    ...section('selected', selected),
    ...(leftOut.length > 0 ? section(reason, leftOut) : []),
  ];
}
