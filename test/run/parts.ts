/** Divides the system set into the parts of `.ci/run --all`, each of which can run alone. */
import { basename } from 'node:path';
import { foldersOf } from './affected-suites.js';
import { bootsMachines, type Suite } from './suites.js';

/**
 * The limit for the sum of the times of a part's suites. Three suites run at once, so with the
 * installation a part takes under 45 minutes. The times leave out the tests that `--all` adds.
 */
export const partSecondsMax = 6_500;

/** The areas of each part. All other areas belong to the part `cluster`. */
const AREAS: Readonly<Record<string, readonly string[]>> = {
  reads: ['projection', 'query', 'events', 'watch', 'bucket', 'dashboard'],
  clients: ['client', 'go'],
  tools: ['metactl', 'setup', 'terminal', 'deploy', 'docs', 'packages', 'dev-cluster', 'demo'],
  operations: ['admin', 'backup'],
  releases: ['releases'],
};

/** The suites of this folder build a release, so they belong to the part `releases` too. */
const MIGRATION_FOLDER = 'test/system/backup/migrate/';

/** A suite that boots machines is a part of its own, which has the suite's name. */
export function partOf(suite: Suite): string {
  if (bootsMachines(suite)) return basename(suite.path, '.machine.spec.ts');
  if (suite.path.startsWith('examples/')) return 'clients';
  if (suite.path.startsWith(MIGRATION_FOLDER)) return 'releases';
  const [area = ''] = foldersOf(suite.path);
  return Object.keys(AREAS).find((part) => AREAS[part]?.includes(area)) ?? 'cluster';
}

export const partsOf = (suites: readonly Suite[]): string[] =>
  [...new Set(suites.map(partOf))].sort();
