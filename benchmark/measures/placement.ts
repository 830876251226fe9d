import { cpuSecondsByProcess } from '../load/processor-use.js';
import { formatLoadResult, median } from '../load/rounds.js';
import { SystemUnderTest } from '../load/side.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const allRecords = 1_000_000;
const valueBytes = 256;
const arrival = { kind: 'closed', outstanding: 256 } as const;
const defaultRounds = 3;
const roundSeconds = 10;
const warmupSeconds = 3;
const MIB = 1024 * 1024;

/** The first cluster is compared with each of the others. */
const CLUSTERS = [
  { label: 'six nodes', members: 6, environment: { METAD_REPLICAS: '3' } },
  { label: 'three nodes', members: 3, environment: {} },
  { label: 'three nodes with leaders apart', members: 3, environment: { METAD_LEADERS: 'apart' } },
] as const;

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
  const rounds = new Map<SystemUnderTest, Costs[]>();
  try {
    for (const [place, { label, ...cluster }] of CLUSTERS.entries()) {
      const side = await SystemUnderTest.start(label, options.directory, (directory) =>
        startMetad({ ...options, ...cluster, projections: false, place, directory }),
      );
      rounds.set(side, []);
      const timing = { seconds: 0, warmupSeconds: 0 };
      const filled = await side.run({
        operation: 'insert',
        arrival,
        records,
        valueBytes,
        ...timing,
      });
      if (filled.failed > 0) throw new Error(`${label}: an insert failed: ${filled.firstError}`);
      side.pause();
    }
    for (let left = options.rounds ?? (options.quick ? 1 : defaultRounds); left > 0; left -= 1) {
      for (const [side, costs] of rounds) costs.push(await measureRound(side, records));
    }
  } finally {
    for (const side of rounds.keys()) await side.kill();
  }
  const note = `updates to ${records} records of ${valueBytes} bytes, 256 outstanding, without tables; medians`;
  return { what: 'placement', machine: describeMachine(), note, rows: figuresOf(rounds) };
}

async function measureRound(side: SystemUnderTest, records: number): Promise<Costs> {
  const { nodes } = side.servers as MetadServers;
  const plan = { operation: 'put', arrival, records, valueBytes, warmupSeconds: 0 } as const;
  const cpuSeconds = (): number[] =>
    nodes.map(({ pid }) => cpuSecondsByProcess([pid]).get(pid) ?? 0);
  side.resume();
  await side.run({ ...plan, seconds: warmupSeconds });
  const before = cpuSeconds();
  const result = await side.run({ ...plan, seconds: roundSeconds });
  const cpu = cpuSeconds().map(
    (after, at) => ((after - (before[at] ?? 0)) * 1e6) / result.completed,
  );
  const pages = await Promise.all(nodes.map(({ options }) => readMetrics(options.httpPort)));
  side.pause();
  console.log(
    `  ${side.label}: ${formatLoadResult(result)}; µs by node ${cpu.map(Math.round).join(' ')}`,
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

function figuresOf(rounds: ReadonlyMap<SystemUnderTest, readonly Costs[]>): Figure[] {
  return Object.entries(COSTS).flatMap(([key, { name, unit }]) => {
    const medians = [...rounds].map(([{ label }, costs]) => ({
      label,
      value: median(costs.map((one) => one[key as keyof Costs])),
    }));
    const [placed = { value: 0 }] = medians;
    return [
      ...medians.map(({ label, value }) => ({
        name: `${name}, ${label}`,
        unit,
        value: Math.round(value),
      })),
      ...medians.slice(1).map(({ label, value }) => ({
        name: `${name}, relative to ${label}`,
        unit: 'ratio',
        value: Math.round((placed.value / value) * 100) / 100,
      })),
    ];
  });
}
