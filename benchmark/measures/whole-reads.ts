import { MetadClient } from '@metad/client';
import { loadKeyHashFunction } from '@metad/contract';
import { Client } from 'pg';
import { SystemUnderTest } from '../load/system-under-test.js';
import { namespace } from '../peers/metad/records.js';
import { startMetad } from '../peers/metad/servers.js';
import { assertInstalled } from '../peers/packages.js';
import { lagSampler, sampleDuring } from '../projection/sample-during.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { planLoads } from './transactions.js';
import type { VersusOptions } from './versus.js';

const CALLERS = [8, 32, 512];

const quantile = (sorted: readonly number[], fraction: number): number =>
  Math.round(sorted[Math.floor((sorted.length - 1) * fraction)] ?? 0);

/** Measures the lag of the tables, and the latency of linearizable lists, beside transactions across partitions. */
export async function wholeReads(options: VersusOptions): Promise<FigureReport> {
  await assertInstalled(['metad']);
  await loadKeyHashFunction();
  const { writes, transactions } = planLoads(options.partitions);
  const seconds = options.quick ? 2 : 8;
  const system = await SystemUnderTest.start('metad', options.directory, (directory) =>
    startMetad({ ...options, projections: true, isSpread: true, directory }),
  );
  const { servers } = system;
  const client = await MetadClient.connect({ namespace, servers: servers.natsUrl });
  const database = new Client({ connectionString: servers.databaseUrl ?? '' });
  const listLatency = async (): Promise<number> => {
    const startedAt = performance.now();
    await client.query('ListItems', {}, { limit: 50, consistency: 'linearizable' });
    return performance.now() - startedAt;
  };
  const isWhole = async (): Promise<number> => {
    const text = `SELECT ${servers.schema}.is_whole('item') AS whole`;
    return Number((await database.query<{ whole: boolean }>(text)).rows[0]?.whole);
  };
  try {
    await database.connect();
    await system.run({ ...writes, operation: 'insert', seconds: 0, warmupSeconds: 0 });
    await system.run({ ...transactions, seconds, warmupSeconds: 0 });
    const rows: Figure[] = [];
    for (const callers of CALLERS) {
      const arrival = { kind: 'closed', outstanding: callers } as const;
      const run = () => system.run({ ...transactions, arrival, seconds, warmupSeconds: 0 });
      await servers.settled?.();
      const sampleLag = await lagSampler(servers);
      // A waiting list hurries the writer, so the lag is measured in a run without lists.
      const [[{ perSecond }, lags], marks] = await sampleDuring(
        sampleDuring(run(), sampleLag),
        isWhole,
      );
      const [, latencies] = await sampleDuring(run(), listLatency);
      const figure = (name: string, unit: string, value: number): void =>
        void rows.push({ name: `${callers} callers: ${name}`, unit, value });
      figure('rate', 'per second', perSecond);
      figure('median lag', 'ms', quantile(lags, 0.5));
      figure('p99 lag', 'ms', quantile(lags, 0.99));
      figure('median list', 'ms', quantile(latencies, 0.5));
      figure('p99 list', 'ms', quantile(latencies, 0.99));
      figure('whole', '%', Math.floor((100 * marks.filter(Boolean).length) / marks.length));
    }
    const note = `runs of ${seconds} s; ${servers.version}`;
    return { what: 'whole-reads', machine: describeMachine(), note, rows };
  } finally {
    await client.close();
    await database.end();
    await system.kill();
  }
}
