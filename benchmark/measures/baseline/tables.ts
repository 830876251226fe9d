import { loadKeyHashFunction } from '@metad/contract';
import { lagSampler, sampleDuring } from '../../projection/sample-during.js';
import { planLoads } from '../transactions.js';
import type { VersusOptions } from '../versus.js';
import type { Builds } from './builds.js';
import { ClusterPair, type Comparison, type Side } from './cluster-pair.js';

const round = { seconds: 1, warmupSeconds: 0.2 };
/** The tables lag more behind transactions, so the time to catch up would distort a short round. */
const transactionRound = { seconds: 4, warmupSeconds: 0 };
const compileSeconds = 12;
const steady = { kind: 'open', perSecond: 1_000, outstandingMax: 1_000 } as const;

/**
 * Compares writes and transactions with tables. A rate includes the time that the tables need to
 * catch up.
 */
export async function compareTables(builds: Builds, options: VersusOptions): Promise<string[]> {
  await loadKeyHashFunction();
  const { writes, transactions } = planLoads(options.partitions);
  const rateOf =
    (plan: typeof writes, times = round) =>
    async (side: Side) => {
      const { completed, seconds } = await side.run({ ...plan, ...times });
      const endedAt = performance.now();
      await side.servers.settled?.();
      return completed / (seconds + (performance.now() - endedAt) / 1_000);
    };
  const meanLag = async (side: Side): Promise<number> => {
    const sample = await lagSampler(side.servers);
    const [, lags] = await sampleDuring(side.run({ ...writes, ...round, arrival: steady }), sample);
    return lags.reduce((sum, lag) => sum + lag, 0) / lags.length;
  };
  return ClusterPair.use(builds, { ...options, projections: true }, async (pair) => {
    const runOnBoth = (plan: typeof writes, seconds: number) =>
      Promise.all(pair.sides.map((side) => side.run({ ...plan, seconds, warmupSeconds: 0 })));
    const rounds = options.rounds ?? 20;
    const compare = (comparison: Omit<Comparison, 'rounds'>): Promise<string> =>
      pair.compare({ ...comparison, rounds, warmUpRounds: 1, isBrief: true });
    const rate = { quantity: 'throughput', unit: 'per second' };
    await runOnBoth({ ...writes, operation: 'insert' }, 0);
    await runOnBoth(writes, compileSeconds);
    const lines = [
      await compare({ name: 'writes with tables', ...rate, measure: rateOf(writes) }),
      await compare({ name: 'steady writes', quantity: 'lag', unit: 'ms', measure: meanLag }),
    ];
    await runOnBoth(transactions, compileSeconds);
    const measure = rateOf(transactions, transactionRound);
    return [...lines, await compare({ name: 'transactions with tables', ...rate, measure })];
  });
}
