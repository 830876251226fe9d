import { ensureFolder } from '../../load/system-under-test.js';
import { assertInstalled, CannotStart } from '../../peers/packages.js';
import type { VersusOptions } from '../versus.js';
import { buildsToCompare, type Builds } from './builds.js';
import { compareClients } from './clients.js';
import { compareCommands } from './commands.js';
import { compareFailovers } from './failover.js';
import { compareMoves, compareTransactions } from './gathered.js';
import { compareImports } from './import.js';
import { compareLists } from './lists.js';
import { compareReadsAfterWrites } from './read-after-write.js';
import { compareModelRebuilds } from './read-model.js';
import { compareTrimming } from './trimming.js';
import { compareRebuilds } from './rebuild.js';
import { compareStarts } from './start.js';
import { compareTables } from './tables.js';
import { compareWatches } from './watches.js';

/** Runs a load on both builds, and returns the lines of the result. */
type CompareBuilds = (builds: Builds, options: VersusOptions) => Promise<string[]>;

const LOADS = new Map<string, CompareBuilds>([
  ['commands', compareCommands],
  ['clients', compareClients],
  ['transactions', compareTransactions],
  ['moves', compareMoves],
  ['read-after-write', compareReadsAfterWrites],
  ['lists', compareLists],
  ['tables', compareTables],
  ['watches', compareWatches],
  ['trimming', compareTrimming],
  ['import', compareImports],
  ['rebuild', compareRebuilds],
  ['read-model', compareModelRebuilds],
  ['failover', compareFailovers],
  ['start', compareStarts],
]);

export const BASELINE_LOADS = [...LOADS.keys()];

/**
 * Compares this build with another one in alternating rounds. The results are only printed. Each build
 * runs with its own V8 flags. Both clusters start at the same time, and are measured in a fixed order.
 */
export async function baseline(options: VersusOptions, other: string): Promise<void> {
  const { load = 'commands' } = options;
  const names = load === 'all' ? BASELINE_LOADS : load.split(',');
  const unknown = names.find((name) => !LOADS.has(name));
  if (unknown !== undefined) {
    throw new CannotStart(`there is no load "${unknown}"; use ${BASELINE_LOADS.join(', ')} or all`);
  }
  const builds = await buildsToCompare(other);
  await assertInstalled(['metad']);
  const lines: string[] = [];
  for (const [name, compare] of LOADS) {
    if (!names.includes(name)) continue;
    lines.push(...(await compare(builds, { ...options, directory: ensureFolder(options, name) })));
  }
  console.log(lines.join('\n'));
}
