import type { Load } from '../../load/rounds.js';
import { ensureFolder } from '../../load/system-under-test.js';
import { closedLoopPlan, commandLoad, QUICK, warmUpSystem, type VersusOptions } from '../versus.js';
import type { Builds } from './builds.js';
import { ClusterPair, type Comparison } from './cluster-pair.js';
import { summarize, type Round } from './summary.js';

/** The machine's speed changes within seconds, so only short rounds see the same conditions. */
const round = { seconds: 0.6, warmupSeconds: 0.15 };
const warmUp = { ...QUICK, settledAt: Infinity };

const rateComparison = ({ name, plan }: Load, rounds: number): Comparison => ({
  name,
  quantity: 'throughput',
  unit: 'per second',
  rounds,
  warmUpRounds: 2,
  isBrief: true,
  measure: async (side) => {
    const { perSecond } = await side.run({ ...plan, ...round });
    await side.servers.settled?.();
    return perSecond;
  },
});

/**
 * Compares the rates of writes and of lookups by key. A release is judged by a few percent of these,
 * so half of the rounds run on a second pair of clusters, in the opposite order.
 */
export async function compareCommands(
  { current, baseline }: Builds,
  options: VersusOptions,
): Promise<string[]> {
  const reads = { name: 'reads@256', plan: closedLoopPlan(QUICK, 'get', 256) };
  const loads = [commandLoad(QUICK, 256), commandLoad(QUICK, 64), commandLoad(QUICK, 1), reads];
  const results = (options.quick ? loads.slice(0, 1) : loads).map((load) => ({
    comparison: rateComparison(load, Math.ceil((options.rounds ?? 40) / 2)),
    rounds: [] as Round[],
  }));
  const orders = { forward: { current, baseline }, reverse: { baseline, current } };
  for (const [order, builds] of Object.entries(orders)) {
    const directory = ensureFolder(options, order);
    await ClusterPair.use(builds, { ...options, directory }, async (pair) => {
      await Promise.all(pair.sides.map((side) => warmUpSystem(side, warmUp)));
      for (const { comparison, rounds } of results)
        rounds.push(...(await pair.measure(comparison)));
    });
  }
  return results.map(({ comparison, rounds }) => summarize(comparison, rounds));
}
