import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSecondsByProcess } from '../load/processor-use.js';
import { formatLoadResult, median } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { resumeExclusively } from '../load/wake.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const allRecords = 1_000_000;
const valueBytes = 256;
const outstanding = 256;
const defaultRounds = 3;
const roundSeconds = 10;
const warmupSeconds = 6;
/** Time for a new cluster to spread its leaders. The load generator does not retry commands. */
const spreadMs = 10_000;
/** The share of inserts that may fail because a leader moves. */
const failedShareMax = 0.005;
const MIB = 1024 * 1024;

const CLUSTERS = {
  placed: { members: 6, environment: { METAD_REPLICAS: '3' } },
  together: { members: 3, environment: {} },
  apart: { members: 3, environment: { METAD_LEADERS: 'apart' } },
} as const;

/** Every other case is compared with the first. */
const CASES = [
  { label: 'three nodes', cluster: 'together', outstanding },
  { label: 'three nodes with leaders apart', cluster: 'apart', outstanding },
  { label: 'six nodes', cluster: 'placed', outstanding },
  { label: 'six nodes with twice the load', cluster: 'placed', outstanding: 2 * outstanding },
] as const;
type Case = (typeof CASES)[number];

const COSTS = {
  recordMemory: { name: 'memory for records', unit: 'MiB' },
  usedMemory: { name: 'memory in use', unit: 'MiB' },
  busiestCpu: { name: 'CPU of the busiest node', unit: 'µs per command' },
  totalCpu: { name: 'CPU of all nodes', unit: 'µs per command' },
} as const;

/** The costs of one round. The memory figures are those of the node that uses most. */
type Costs = Readonly<Record<keyof typeof COSTS, number>>;

/** Compares six nodes that have a replication factor of 3 with three nodes that hold everything. */
export async function placement(options: VersusOptions): Promise<FigureReport> {
  const records = options.quick ? allRecords / 20 : allRecords;
  const sides = new Map<string, SystemUnderTest>();
  const rounds = new Map<Case, Costs[]>(CASES.map((one) => [one, []]));
  try {
    for (const [place, [name, cluster]] of Object.entries(CLUSTERS).entries()) {
      const side = await SystemUnderTest.start(name, options.directory, (directory) =>
        startMetad({ ...options, ...cluster, projections: false, place, directory }),
      );
      sides.set(name, side);
      await fill(side, records);
    }
    for (let left = options.rounds ?? (options.quick ? 1 : defaultRounds); left > 0; left -= 1) {
      for (const [one, costs] of rounds) {
        costs.push(await measureRound(sides.get(one.cluster) as SystemUnderTest, one, records));
      }
    }
  } finally {
    for (const side of sides.values()) await side.kill();
  }
  const note = `updates to ${records} records of ${valueBytes} bytes, ${outstanding} outstanding, without tables; medians`;
  return { what: 'placement', machine: describeMachine(), note, rows: figuresOf(rounds) };
}

/** Creates the records of a new cluster, and then pauses the cluster. */
async function fill(side: SystemUnderTest, records: number): Promise<void> {
  await sleep(spreadMs);
  const arrival = { kind: 'closed', outstanding: 4 * outstanding } as const;
  const timing = { seconds: 0, warmupSeconds: 0 };
  const { failed, firstError } = await side.run({
    operation: 'insert',
    arrival,
    records,
    valueBytes,
    ...timing,
  });
  if (failed > records * failedShareMax) throw new Error(`${failed} inserts failed: ${firstError}`);
  side.pause();
}

async function measureRound(side: SystemUnderTest, one: Case, records: number): Promise<Costs> {
  const arrival = { kind: 'closed', outstanding: one.outstanding } as const;
  const { nodes } = side.servers as MetadServers;
  const plan = { operation: 'put', arrival, records, valueBytes, warmupSeconds: 0 } as const;
  const cpuSeconds = (): number[] =>
    nodes.map(({ pid }) => cpuSecondsByProcess([pid]).get(pid) ?? 0);
  await resumeExclusively(side, []);
  await side.run({ ...plan, seconds: warmupSeconds });
  const before = cpuSeconds();
  const result = await side.run({ ...plan, seconds: roundSeconds });
  const cpu = cpuSeconds().map(
    (after, at) => ((after - (before[at] ?? 0)) * 1e6) / result.completed,
  );
  const pages = await Promise.all(nodes.map(({ options }) => readMetrics(options.httpPort)));
  side.pause();
  console.log(
    `  ${one.label}: ${formatLoadResult(result)}; µs by node ${cpu.map(Math.round).join(' ')}`,
  );
  const largest = (metric: string): number => Math.max(...pages.map((page) => sumOf(page, metric)));
  return {
    recordMemory: largest('metad_namespace_record_bytes') / MIB,
    usedMemory: largest('metad_memory_used_bytes') / MIB,
    busiestCpu: Math.max(...cpu),
    totalCpu: cpu.reduce((sum, one) => sum + one, 0),
  };
}

const readMetrics = async (port: number): Promise<string> =>
  (await fetch(`http://127.0.0.1:${port}/metrics`)).text();

/** Returns the sum of all series of a metric in a Prometheus page. Throws if there are none. */
function sumOf(page: string, metric: string): number {
  const series = [...page.matchAll(new RegExp(`^${metric}(?:\\{.*\\})? (\\S+)$`, 'gm'))];
  if (series.length === 0) throw new Error(`a node does not report the metric ${metric}`);
  return series.reduce((sum, [, value]) => sum + Number(value), 0);
}

function figuresOf(rounds: ReadonlyMap<Case, readonly Costs[]>): Figure[] {
  return Object.entries(COSTS).flatMap(([key, { name, unit }]) => {
    const medianOf = (one: Case): number =>
      median((rounds.get(one) ?? []).map((costs) => costs[key as keyof Costs]));
    const [first, ...others] = CASES;
    return [
      ...CASES.map((one) => ({
        name: `${name}, ${one.label}`,
        unit,
        value: Math.round(medianOf(one)),
      })),
      ...others.map((one) => ({
        name: `relative ${name}, ${one.label}`,
        unit: 'ratio',
        value: Math.round((medianOf(one) / medianOf(first)) * 100) / 100,
      })),
    ];
  });
}
