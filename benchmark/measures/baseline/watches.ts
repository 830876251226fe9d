import { DeliveryMeter } from '../../client/watch-delivery.js';
import { totalCpuSeconds } from '../../load/processor-use.js';
import { resumeExclusively } from '../../load/wake.js';
import type { VersusOptions } from '../versus.js';
import type { Builds } from './builds.js';
import { ClusterPair, type Side } from './cluster-pair.js';

const load = { watchers: 100, eventsPerSecond: 1_000 };
/**
 * The load nearly fills two cores, so a small change in the machine's speed multiplies the latency.
 * Many short rounds let such changes affect both builds alike.
 */
const roundSeconds = 1;

/** Compares the time from the log entry of a change until a watcher receives it, and the CPU time. */
export function compareWatches(builds: Builds, options: VersusOptions): Promise<string[]> {
  return ClusterPair.use(builds, { ...options, projections: false }, async (pair) => {
    const meters = new Map<Side, DeliveryMeter>();
    const deliver = async (side: Side) => {
      const delivery = await (meters.get(side) as DeliveryMeter).measure(roundSeconds);
      const { delivered, expected } = delivery;
      if (delivered !== expected) console.log(`  ${delivered} of ${expected} changes arrived`);
      return delivery;
    };
    const rounds = options.rounds ?? (options.quick ? 10 : 40);
    try {
      for (const side of pair.sides) {
        await resumeExclusively(side, pair.sides);
        meters.set(side, await DeliveryMeter.open(side.servers.natsUrl, load));
      }
      return [
        await pair.compare({
          name: 'watches',
          quantity: 'median latency',
          unit: 'ms',
          rounds,
          warmUpRounds: 10,
          measure: async (side) => (await deliver(side)).p50 / 1_000,
        }),
        await pair.compare({
          name: 'watches',
          quantity: 'CPU time in the servers',
          unit: 'µs per change',
          rounds: Math.ceil(rounds / 4),
          measure: async (side) => {
            const before = totalCpuSeconds(side.servers.pids());
            const { events } = await deliver(side);
            return ((totalCpuSeconds(side.servers.pids()) - before) * 1e6) / events;
          },
        }),
      ];
    } finally {
      for (const meter of meters.values()) await meter.close();
    }
  });
}
