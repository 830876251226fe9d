import { killMetadLeader } from '../failover.js';
import type { VersusOptions } from '../versus.js';
import type { Builds } from './builds.js';
import { ClusterPair } from './cluster-pair.js';

/** Compares the pause in writes after the leader is killed. */
export function compareFailovers(builds: Builds, options: VersusOptions): Promise<string[]> {
  return ClusterPair.use(builds, options, async (pair) => [
    await pair.compare({
      name: 'failover',
      quantity: 'pause',
      unit: 'ms',
      rounds: options.rounds ?? (options.quick ? 2 : 20),
      measure: ({ servers }) => killMetadLeader(servers, options.partitions),
    }),
  ]);
}
