import type { MetadNode } from '../../../test/cluster/process/metad-node.js';
import { killAndRestart } from '../lifecycle/restart.js';
import type { VersusOptions } from '../versus.js';
import type { Builds } from './builds.js';
import { ClusterPair } from './cluster-pair.js';

/** Compares the CPU time that a node without records uses from its start until it is ready. */
export function compareStarts(builds: Builds, options: VersusOptions): Promise<string[]> {
  return ClusterPair.use(builds, options, async (pair) => [
    await pair.compare({
      name: 'start',
      quantity: 'CPU time',
      unit: 'ms',
      rounds: options.rounds ?? (options.quick ? 3 : 11),
      warmUpRounds: 1,
      measure: async ({ servers }) =>
        (await killAndRestart(servers.nodes[2] as MetadNode)).cpuSeconds * 1_000,
    }),
  ]);
}
