import type { MetadNode } from '../../../test/cluster/process/metad-node.js';
import { totalCpuSeconds } from '../../load/processor-use.js';
import { SystemUnderTest } from '../../load/system-under-test.js';
import { namespace } from '../../peers/metad/records.js';
import { raiseQuota, startMetad } from '../../peers/metad/servers.js';
import { describeMachine } from '../../report/machine.js';
import type { Figure, FigureReport } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';

const valueBytes = 256;
const startMsMax = 600_000;
/** The ordinary load that follows the bulk insert, during which overdue snapshots are written. */
const ordinary = { perSecond: 1_000, seconds: 60 };

interface RestartCost {
  readonly cpuSeconds: number;
  readonly seconds: number;
}

/** Kills a node with SIGKILL, and measures its next start until it is ready. */
export async function killAndRestart(node: MetadNode): Promise<RestartCost> {
  await node.end('SIGKILL');
  const startedAt = performance.now();
  await node.start(startMsMax);
  const seconds = (performance.now() - startedAt) / 1_000;
  return { cpuSeconds: totalCpuSeconds([node.pid]), seconds };
}

/** Updates the records at a moderate rate, and leaves the log tail that the snapshot policy allows. */
export async function applyOrdinaryLoad(
  side: SystemUnderTest,
  records: number,
  seconds = ordinary.seconds,
): Promise<void> {
  const arrival = { kind: 'open', perSecond: ordinary.perSecond, outstandingMax: 4_096 } as const;
  await side.run({ operation: 'put', arrival, records, valueBytes, seconds, warmupSeconds: 0 });
}

/** Measures the restart of each node of a large cluster that has the default snapshot policy. */
export async function restart(options: VersusOptions): Promise<FigureReport> {
  const records = options.quick ? 100_000 : 1_000_000;
  const side = await SystemUnderTest.start('metad', options.directory, (directory) =>
    startMetad({ ...options, projections: false, directory }),
  );
  try {
    await raiseQuota(side.servers, namespace, records);
    await side.fill(records, 1_000);
    await applyOrdinaryLoad(side, records);
    const costs: RestartCost[] = [];
    for (const node of side.servers.nodes.toReversed()) costs.push(await killAndRestart(node));
    const rows: Figure[] = [
      { name: 'CPU', unit: 's', value: mean(costs, 'cpuSeconds') },
      { name: 'until ready', unit: 's', value: mean(costs, 'seconds') },
    ];
    const note = `SIGKILL with ${records} records and default settings; means of the three nodes`;
    return { what: 'restart', machine: describeMachine(), note, rows };
  } finally {
    await side.kill();
  }
}

const mean = (costs: readonly RestartCost[], field: keyof RestartCost): number =>
  Math.round((costs.reduce((sum, cost) => sum + cost[field], 0) / costs.length) * 10) / 10;
