import { closedLoopPlan, commandLoad, QUICK, warmUpSystem, type VersusOptions } from '../versus.js';
import type { Builds } from './builds.js';
import { ClusterPair } from './cluster-pair.js';

/** The machine's speed changes within seconds, so only short rounds see the same conditions. */
const round = { seconds: 0.6, warmupSeconds: 0.15 };

/** Compares the rates of writes and of lookups by key. */
export function compareCommands(builds: Builds, options: VersusOptions): Promise<string[]> {
  return ClusterPair.use(builds, options, async (pair) => {
    const warmUp = { ...QUICK, settledAt: Infinity };
    await Promise.all(pair.sides.map((side) => warmUpSystem(side, warmUp)));
    const reads = { name: 'reads@256', plan: closedLoopPlan(QUICK, 'get', 256) };
    const loads = [commandLoad(QUICK, 256), commandLoad(QUICK, 64), commandLoad(QUICK, 1), reads];
    const lines: string[] = [];
    for (const { name, plan } of options.quick ? loads.slice(0, 1) : loads) {
      const line = await pair.compare({
        name,
        quantity: 'throughput',
        unit: 'per second',
        rounds: options.rounds ?? 40,
        warmUpRounds: 2,
        isBrief: true,
        measure: async (side) => {
          const { perSecond } = await side.run({ ...plan, ...round });
          await side.servers.settled?.();
          return perSecond;
        },
      });
      lines.push(line);
    }
    return lines;
  });
}
