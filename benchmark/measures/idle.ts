import { setTimeout as sleep } from 'node:timers/promises';
import { totalCpuSeconds, residentBytes } from '../load/processor-use.js';
import { startEtcd } from '../peers/etcd/servers.js';
import { startMetad } from '../peers/metad/servers.js';
import type { PeerServers } from '../peers/peer.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { ensureFolder, SystemUnderTest } from '../load/system-under-test.js';
import type { VersusOptions } from './versus.js';

const idleSeconds = 30;
/** How long new servers get to finish compiling code before their idle CPU use is measured. */
const startupMs = 45_000;
const settleMs = 5_000;
const records = 100_000;
const manyPartitions = 1_024;

/** Measures the CPU use of three idle nodes, and a node's memory use with 100,000 records. */
export async function idle(options: VersusOptions): Promise<FigureReport> {
  const rows = await idleCpu(options);
  const metad =
    (projections: boolean): Start =>
    (directory) =>
      startMetad({ ...options, projections, directory });
  rows.push(await weight('metad, tables on', options, metad(true)));
  rows.push(await weight('metad, no tables', options, metad(false)));
  rows.push(await weight('etcd', options, (directory) => startEtcd({ directory })));
  const note = `CPU over ${idleSeconds} s, all three nodes; memory of the largest node`;
  return { what: 'idle', machine: describeMachine(), note, rows };
}

/** Measures all clusters during the same seconds, so that the machine's speed affects them alike. */
async function idleCpu(options: VersusOptions): Promise<Figure[]> {
  const variants = {
    [`metad, ${options.partitions} partitions`]: { projections: false },
    [`metad, ${manyPartitions} partitions`]: { projections: false, partitions: manyPartitions },
    'metad with tables': { projections: true },
  };
  const clusters: PeerServers[] = [];
  const measured = new Map<string, readonly number[]>();
  try {
    for (const [name, variant] of Object.entries(variants)) {
      const place = clusters.length;
      const directory = ensureFolder(options, `metad-${place}`);
      const servers = await startMetad({ ...options, ...variant, place, directory });
      clusters.push(servers);
      measured.set(name, servers.nodePids());
      if (place === 0) measured.set('broker', servers.groups?.()['broker'] ?? []);
    }
    const etcd = await startEtcd({ directory: ensureFolder(options, 'etcd') });
    clusters.push(etcd);
    measured.set('etcd', etcd.pids());
    await sleep(startupMs);
    const before = [...measured.values()].map(totalCpuSeconds);
    await sleep(idleSeconds * 1000);
    return [...measured].map(([name, pids], at) => {
      const cores = (totalCpuSeconds(pids) - (before[at] ?? 0)) / idleSeconds;
      return { name: `${name}: idle`, unit: '% of a core', value: Math.round(cores * 1000) / 10 };
    });
  } finally {
    for (const cluster of clusters) await cluster.stop();
  }
}

type Start = (directory: string) => Promise<PeerServers>;

async function weight(name: string, options: VersusOptions, start: Start): Promise<Figure> {
  const side = await SystemUnderTest.start(`weight of ${name}`, options.directory, start);
  const arrival = { kind: 'closed', outstanding: 256 } as const;
  const plan = { operation: 'insert', arrival, records, valueBytes: 256 } as const;
  await side.run({ ...plan, seconds: 0, warmupSeconds: 0 });
  await side.servers.settled?.();
  await sleep(settleMs);
  const largest = Math.max(...side.servers.pids().slice(0, 3).map(residentBytes));
  await side.stop();
  const value = Math.round(largest / 1e6);
  return { name: `${name}: memory with ${records} records of 256 bytes`, unit: 'MB', value };
}
