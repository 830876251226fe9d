import assert from 'node:assert/strict';
import { MetadClient } from '@metad/client';
import { WorkloadKind } from '../../examples/control-plane/src/metad-kinds.js';
import { eventually } from '../../test/cluster/process/child.js';
import {
  applyKinds,
  createInventory,
  forEachConcurrently,
} from '../../tools/demo/control-plane.js';
import type { Trace } from '../../tools/demo/trace.js';
import { cpuByComponent } from '../load/cpu-breakdown.js';
import { ensureFolder } from '../load/system-under-test.js';
import { planLoads } from '../measures/transactions.js';
import type { VersusOptions } from '../measures/versus.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { startFilledLoad } from './load.js';
import { placeInPostgres } from './postgres-placements.js';
import {
  queryTables,
  replayWithKills,
  untilConsistent,
  withTwoInstances,
  type TraceCluster,
} from './trace-replay.js';
import { describeTrace, loadTrace } from './traces.js';

/** A placement is complete when it has both its status and its row in the read model. */
const PLACEMENT_TIMES = `SELECT greatest(updated_at, written_at) AS at FROM workload w
  JOIN placements_v1.placement p ON p.workload = w.tenant_id || '/' || w.name ORDER BY 1`;

/** Runs examples/control-plane on the trace in `folder`, or on a generated one. */
export async function example(options: VersusOptions, folder: string): Promise<FigureReport> {
  const trace = loadTrace(folder, options.quick);
  const rows = await withCluster(
    options,
    'backlog',
    async (cluster, servers): Promise<Figure[]> => {
      const { times, cpu } = await placeBacklog(cluster, servers, trace);
      // This load comes second, because the application's read model reads the log from its start.
      const transactions = await measureTransactions(servers, cluster.directory, options);
      const quarters = [0, 1, 2, 3].map((at) =>
        times.slice((at * times.length) / 4, ((at + 1) * times.length) / 4),
      );
      return [
        { name: 'metad', value: rateOf(times), unit: 'per second' },
        ...quarters.map((part, at) => ({
          name: `quarter ${at + 1}`,
          value: rateOf(part),
          unit: 'per second',
        })),
        ...cpu,
        { name: 'transactions', value: transactions, unit: 'per second' },
        { name: 'relative rate', value: rateOf(times) / transactions, unit: 'ratio' },
      ];
    },
  );
  const plain = rateOf(await placeInPostgres(options.directory, trace));
  rows.push(
    { name: 'PostgreSQL', value: plain, unit: 'per second' },
    { name: 'ratio to PostgreSQL', value: Number(rows[0]?.value) / plain, unit: 'ratio' },
  );
  const counts = await withCluster(options, 'kills', (cluster) =>
    replayWithKills(cluster, trace, 128),
  );
  rows.push(...Object.entries(counts).map(([name, value]) => ({ name, value, unit: 'workloads' })));
  return { what: 'example', machine: describeMachine(), note: describeTrace(folder, trace), rows };
}

const rateOf = (times: readonly number[]): number =>
  Math.round((1_000 * (times.length - 1)) / (Number(times.at(-1)) - Number(times[0])));

async function withCluster<Result>(
  options: VersusOptions,
  name: string,
  work: (cluster: TraceCluster, servers: MetadServers) => Promise<Result>,
): Promise<Result> {
  const directory = ensureFolder(options, name);
  const servers = await startMetad({ ...options, projections: true, directory });
  const { natsUrl, nodes } = servers;
  console.log(`${name}: the dashboard is at http://127.0.0.1:${nodes[0]?.options.httpPort}/`);
  const metad = await MetadClient.connect({
    servers: natsUrl,
    namespace: 'prod',
    timeoutMs: 60_000,
  });
  const killLeader = async (): Promise<void> => {
    const leaders = await servers.leaders?.();
    const node = nodes.find((one) => leaders?.startsWith(one.name)) ?? nodes[0];
    await node?.end('SIGKILL');
    await node?.start();
  };
  try {
    return await work(
      { natsUrl, databaseUrl: servers.databaseUrl as string, metad, directory, killLeader },
      servers,
    );
  } finally {
    await metad.close();
    await servers.stop();
  }
}

async function measureTransactions(
  servers: MetadServers,
  directory: string,
  { partitions, quick }: VersusOptions,
): Promise<number> {
  const plan = planLoads(partitions).transactions;
  const load = await startFilledLoad(servers, directory, {
    kind: 'item',
    namespace: 'bench',
    records: plan.records,
  });
  const seconds = quick ? 1 : 6;
  const { perSecond, failed, firstError } = await load
    .run({ ...plan, seconds, warmupSeconds: seconds })
    .finally(() => load.stop());
  assert(failed === 0, `${failed} transactions failed: ${firstError}`);
  return perSecond;
}

/** Creates all workloads before the scheduler starts. Returns the time of each placement. */
async function placeBacklog(
  cluster: TraceCluster,
  servers: MetadServers,
  trace: Trace,
): Promise<{ times: number[]; cpu: Figure[] }> {
  const { metad } = cluster;
  await applyKinds(metad);
  await createInventory(metad, trace);
  await forEachConcurrently(trace.tasks, 128, ({ workload }) =>
    metad.kind(WorkloadKind).put(workload),
  );
  // Holding the scheduler's election keeps the start of the instances out of the measurement.
  const election = await metad.lock('scheduler');
  return withTwoInstances(cluster, async (...instances) => {
    const addWriteTime = (): Promise<unknown> =>
      queryTables(
        cluster,
        'ALTER TABLE placements_v1.placement ADD written_at timestamptz DEFAULT clock_timestamp()',
      );
    await eventually("the read model's table", addWriteTime, 60_000);
    const groups = {
      ...servers.groups?.(),
      application: instances.flatMap(({ pid }) => pid ?? []),
    };
    let times: number[] = [];
    const cpu = await cpuByComponent({ ...servers, groups: () => groups }, async () => {
      await election.release();
      const placed = await untilConsistent(cluster, trace.tasks.length);
      const isComplete = async (): Promise<boolean> => {
        times = (await queryTables<{ at: Date }>(cluster, PLACEMENT_TIMES)).map(({ at }) =>
          at.getTime(),
        );
        return times.length === placed;
      };
      await eventually('one row in the read model for each placement', isComplete, 60_000, 1_000);
    });
    return { times, cpu: cpu.figures('placement', times.length) };
  });
}
