import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../cluster/process/metad-node.js';
import { nameOf, secondsOf, type RunSummary } from './summary.js';

/** The seconds that each suite took in a run of its whole set, by set and path. */
export type Durations = Record<string, Record<string, number>>;

const root = packageRoot();
const file = join(root, 'test/run/durations.json');

export const readDurations = (): Durations => JSON.parse(readFileSync(file, 'utf8')) as Durations;

/** Saves the times of the suites that passed, and removes those of suites that no longer exist. */
export function recordDurations({ set, suites }: RunSummary): void {
  const durations = readDurations();
  const seconds = { ...durations[set] };
  for (const suite of suites.filter(({ status }) => status === 'passed')) {
    seconds[nameOf(suite)] = Math.ceil(secondsOf(suite));
  }
  const existing = Object.entries(seconds).filter(([path]) => existsSync(join(root, path)));
  durations[set] = Object.fromEntries(existing.sort(([a], [b]) => (a < b ? -1 : 1)));
  writeFileSync(file, `${JSON.stringify(durations, null, 2)}\n`);
}
