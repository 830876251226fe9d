import { MetadClient } from '@metad/client';
import { loadKeyHashFunction } from '@metad/contract';
import { CELL, CLUSTER } from '../../control-plane/move-kinds.js';
import { createCells, measureRate, outstanding, randomCell } from '../../control-plane/moves.js';
import { namespace } from '../../peers/metad/records.js';
import { forEachConcurrently } from '../../../tools/demo/control-plane.js';
import { planLoads } from '../transactions.js';
import type { VersusOptions } from '../versus.js';
import type { Builds } from './builds.js';
import { ClusterPair, type Comparison, type Side } from './cluster-pair.js';

const seconds = 1;

const rateComparison = ({
  rounds,
  quick,
}: VersusOptions): Omit<Comparison, 'name' | 'measure'> => ({
  quantity: 'throughput',
  unit: 'per second',
  rounds: rounds ?? (quick ? 2 : 20),
  warmUpRounds: quick ? 1 : 12,
  isBrief: true,
});

/** Compares the rates of gathered transactions. As in the benchmark `transactions`, there are no tables. */
export async function compareTransactions(
  builds: Builds,
  options: VersusOptions,
): Promise<string[]> {
  await loadKeyHashFunction();
  const { writes, transactions, hotKey } = planLoads(options.partitions);
  const cluster = { ...options, projections: false, isGathered: true };
  return ClusterPair.use(builds, cluster, async (pair) => {
    await Promise.all(pair.sides.map((side) => side.fill(writes.records)));
    const compare = (name: string, plan: typeof writes): Promise<string> =>
      pair.compare({
        name,
        ...rateComparison(options),
        measure: async (side) => {
          const result = await side.run({ ...plan, seconds, warmupSeconds: 0.2 });
          if (result.failed > 0) throw new Error(`a transaction failed: ${result.firstError}`);
          return result.perSecond;
        },
      });
    return [
      await compare('gathered transactions', transactions),
      await compare('gathered transactions on a hot key', hotKey),
    ];
  });
}

/** Compares the rates of moves. This build's client sends them to both clusters. */
export function compareMoves(builds: Builds, options: VersusOptions): Promise<string[]> {
  const names = Array.from({ length: options.quick ? 1_000 : 10_000 }, (_, at) => `r${at}`);
  return ClusterPair.use(builds, { ...options, isGathered: true }, async (pair) => {
    const clients: MetadClient[] = [];
    const puts = new Map<Side, (name: string) => Promise<unknown>>();
    let moved = 0;
    const measure = async (side: Side): Promise<number> => {
      const move = () => puts.get(side)!(names[(moved += 1) % names.length]!);
      const rate = await measureRate(move, outstanding.metad, seconds);
      await side.servers.settled?.();
      return rate;
    };
    try {
      for (const side of pair.sides) {
        const servers = side.servers.natsUrl;
        const client = await MetadClient.connect({ servers, namespace, timeoutMs: 60_000 });
        clients.push(client);
        for (const written of [CELL, CLUSTER]) await client.admin('kind.apply', { written });
        await createCells(client);
        const clusters = client.kind(CLUSTER);
        const put = (name: string) =>
          clusters.put({ name, cell: randomCell(), brokers: 3 }, { brief: true });
        puts.set(side, put);
        await forEachConcurrently(names, outstanding.metad, put);
      }
      return [await pair.compare({ name: 'moves', ...rateComparison(options), measure })];
    } finally {
      for (const client of clients) await client.close();
    }
  });
}
