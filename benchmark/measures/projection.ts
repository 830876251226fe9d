import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../test/cluster/process/child.js';
import { startMetad } from '../peers/metad/servers.js';
import type { MetadServers } from '../peers/metad/servers.js';
import { largestLag, type ProjectionListReply } from '../projection/lag.js';
import { ListClient } from '../projection/list-client.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import type { VersusOptions } from './versus.js';

const loadSeconds = 10;
/** Interval between samples of the nodes' projection lag, in milliseconds. */
const lagEveryMs = 20;
const records = 50_000;
const listedRecords = 300_000;
const drainMsMax = 120_000;

/** Measures projection lag under load, the time to catch up, and the latency of list queries. */
export async function projection(options: VersusOptions): Promise<FigureReport> {
  let servers: MetadServers | null = null;
  const side = await SystemUnderTest.start('metad', options.directory, async (directory) => {
    servers = await startMetad({ ...options, projections: true, directory });
    return servers;
  });
  try {
    const metad = servers as MetadServers | null;
    if (!metad) throw new Error('the metad cluster did not start');
    const peak = await underLoad(side, metad);
    const half = Math.round((peak[0] as Figure).value / 2);
    const rows = [
      ...peak,
      ...(await atHalf(side, metad, half)),
      ...(await listing(side, metad, half)),
    ];
    const note = 'three nodes, one PostgreSQL, one schema for the cluster';
    return { what: 'projection', machine: describeMachine(), note, rows };
  } finally {
    await side.stop();
  }
}

async function underLoad(side: SystemUnderTest, servers: MetadServers): Promise<Figure[]> {
  const arrival = { kind: 'closed', outstanding: 256 } as const;
  const plan = { operation: 'put', arrival, records, valueBytes: 256 } as const;
  const load = side.run({ ...plan, seconds: loadSeconds, warmupSeconds: 1 });
  let worst = 0;
  let under = true;
  const finished = load.finally(() => (under = false));
  while (under) {
    worst = Math.max(worst, await largestLag(servers));
    await Promise.race([finished, sleep(500)]);
  }
  const result = await finished;
  const startedAt = performance.now();
  const drained = async (): Promise<boolean> => (await largestLag(servers)) === 0;
  await eventually('the tables to catch up', drained, drainMsMax);
  const drainMs = Math.round(performance.now() - startedAt);
  return [
    { name: 'commands at 256 outstanding', unit: 'per second', value: result.perSecond },
    { name: 'largest lag of a node under that load', unit: 'entries', value: worst },
    { name: 'until the tables are level after it', unit: 'ms', value: drainMs },
  ];
}

/** Samples the projection lag that the nodes report while commands arrive at a fixed rate. */
async function atHalf(
  side: SystemUnderTest,
  servers: MetadServers,
  perSecond: number,
): Promise<Figure[]> {
  const arrival = { kind: 'open', perSecond, outstandingMax: 4_096 } as const;
  const plan = { operation: 'put', arrival, records, valueBytes: 256 } as const;
  const lags: number[] = [];
  let under = true;
  const load = side
    .run({ ...plan, seconds: loadSeconds, warmupSeconds: 2 })
    .finally(() => (under = false));
  await sleep(2_000);
  while (under) {
    for (const { name } of servers.nodes) {
      const { items } = (await servers.admin(name, 'projection', 'list')) as ProjectionListReply;
      lags.push(Math.max(0, ...items.map(({ lagMs }) => lagMs)));
    }
    await sleep(lagEveryMs);
  }
  await load;
  const at = (part: number): number => percentile(lags, part);
  const rate = `at ${perSecond} commands a second, half of that`;
  return [
    { name: `lag ${rate}, p50 of ${lags.length} looks`, unit: 'ms', value: at(0.5) },
    { name: `lag ${rate}, p99`, unit: 'ms', value: at(0.99) },
  ];
}

/** Measures the latency of sequential indexed list queries while commands are running. */
async function listing(
  side: SystemUnderTest,
  servers: MetadServers,
  perSecond: number,
): Promise<Figure[]> {
  const closed = { kind: 'closed', outstanding: 256 } as const;
  const plan = { records: listedRecords, valueBytes: 256, warmupSeconds: 0 };
  await side.run({ ...plan, operation: 'insert', arrival: closed, seconds: 0 });
  const drained = async (): Promise<boolean> => (await largestLag(servers)) === 0;
  await eventually('the tables to catch up', drained, drainMsMax);
  const lists = await ListClient.connect(servers.natsUrl);
  try {
    const arrival = { kind: 'open', perSecond, outstandingMax: 4_096 } as const;
    const load = { ...plan, operation: 'put', arrival } as const;
    // The first run is a warm-up.
    await lists.askWhile(side.run({ ...load, seconds: loadSeconds }));
    const took = await lists.askWhile(side.run({ ...load, seconds: loadSeconds }));
    const name = `list by an index of ${listedRecords} rows, ${perSecond} commands a second`;
    return (['any', 'linearizable'] as const).flatMap((consistency) => {
      const ms = took[consistency];
      const what = `${name}, ${consistency}`;
      return [
        { name: `${what}, p50 of ${ms.length}`, unit: 'ms', value: percentile(ms, 0.5) },
        { name: `${what}, p99`, unit: 'ms', value: percentile(ms, 0.99) },
      ];
    });
  } finally {
    await lists.close();
  }
}

function percentile(values: readonly number[], part: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return Math.round((sorted[Math.floor((sorted.length - 1) * part)] ?? 0) * 10) / 10;
}
