import { randomInt } from 'node:crypto';
import { MetadClient } from '@metad/client';
import { loadKeyHashFunction } from '@metad/contract';
import { CELL, cells, MOVABLE, ZONED } from '../../control-plane/move-kinds.js';
import { createCells, measureRate, outstanding } from '../../control-plane/moves.js';
import { namespace } from '../../peers/metad/records.js';
import { buildListIndex } from '../../projection/build-list-index.js';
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
  return ClusterPair.use(builds, { ...options, projections: false }, async (pair) => {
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

/**
 * Compares the rates of moves: as puts, as a declared command, and as puts of a kind of which this build
 * keeps two indexes in memory. This build's client sends them to both clusters.
 */
export function compareMoves(builds: Builds, options: VersusOptions): Promise<string[]> {
  const names = Array.from({ length: options.quick ? 1_000 : 10_000 }, (_, at) => `r${at}`);
  return ClusterPair.use(builds, options, async (pair) => {
    const movers = new Map<Side, Mover>();
    const compare = (name: string, way: 'put' | 'command' | 'putZoned'): Promise<string> =>
      pair.compare({
        name,
        ...rateComparison(options),
        measure: async (side) => {
          const rate = await measureRate(
            () => movers.get(side)![way](),
            outstanding.metad,
            seconds,
          );
          await side.servers.settled?.();
          return rate;
        },
      });
    try {
      for (const side of pair.sides) {
        const servers = side.servers.natsUrl;
        const client = await MetadClient.connect({ servers, namespace, timeoutMs: 60_000 });
        const mover = new Mover(client, names);
        movers.set(side, mover);
        for (const written of [CELL, MOVABLE, ZONED]) await client.admin('kind.apply', { written });
        await createCells(client);
        await forEachConcurrently(names, outstanding.metad, () => mover.put());
        await forEachConcurrently(names, outstanding.metad, () => mover.putZoned());
        for (const params of side.label === 'current' ? [{ cell: 'c0' }, { zone: 'z0' }] : [])
          await buildListIndex(side.servers, namespace, 'ListReplicas', params);
      }
      return [
        await compare('moves', 'put'),
        await compare('declared moves', 'command'),
        await compare('moves with two list indexes', 'putZoned'),
      ];
    } finally {
      for (const { client } of movers.values()) await client.close();
    }
  });
}

/** Moves one record after another, each to a random cell other than its own. */
class Mover {
  private readonly places: number[] = [];
  private moved = 0;

  constructor(
    readonly client: MetadClient,
    private readonly names: readonly string[],
  ) {}

  put(): Promise<unknown> {
    const { name, cell } = this.next();
    return this.client.command('PutCluster', { name, cell, brokers: 3 }, { brief: true });
  }

  putZoned(): Promise<unknown> {
    const { name, cell } = this.next();
    const data = { name, cell, zone: `z${cell.slice(1)}`, brokers: 3 };
    return this.client.command('PutReplica', data, { brief: true });
  }

  command(): Promise<unknown> {
    const { name, cell } = this.next();
    return this.client.command('MoveCluster', { name, to: cell }, { brief: true });
  }

  private next(): { readonly name: string; readonly cell: string } {
    const at = (this.moved += 1) % this.names.length;
    const place = ((this.places[at] ?? 0) + randomInt(1, cells)) % cells;
    this.places[at] = place;
    return { name: this.names[at]!, cell: `c${place}` };
  }
}
