import { startMetad } from '../../peers/metad/servers.js';
import type { MetadServers } from '../../peers/metad/servers.js';
import { describeMachine } from '../../report/machine.js';
import type { FigureReport } from '../../report/report.js';
import { eventually } from '../../../test/cluster/process/child.js';
import { SystemUnderTest } from '../../load/system-under-test.js';
import type { VersusOptions } from '../versus.js';

/** Number of log entries to write after the last snapshot, across all partitions. */
const entriesWanted = 1_000_000;
const entriesWantedQuick = 100_000;
/** Number of distinct records. The state is kept small so that log replay dominates the time. */
const records = 20_000;
const startMsMax = 600_000;

/**
 * Measures the time from start to serving when nodes must replay a million commands: first for one
 * killed node out of three, then for all three at once. Snapshots are disabled while the commands
 * are written, which takes minutes.
 */
export async function recovery(options: VersusOptions): Promise<FigureReport> {
  const wanted = options.quick ? entriesWantedQuick : entriesWanted;
  const environment = { METAD_SNAPSHOT_ENTRIES: '100000000' };
  let servers: MetadServers | null = null;
  const side = await SystemUnderTest.start('metad', options.directory, async (directory) => {
    servers = await startMetad({ ...options, projections: false, directory, environment });
    return servers;
  });
  try {
    const metad = servers as MetadServers | null;
    if (!metad) throw new Error('the metad cluster did not start');
    const entries = await write(side, metad, wanted);
    const rows = [
      ...(await restarted(metad, metad.nodes.slice(2), 'one node')),
      ...(await restarted(metad, metad.nodes, 'all three nodes')),
    ].map(({ name, ms }) => ({ name, unit: 'ms', value: ms }));
    const note = `SIGKILL with ${entries} entries and no snapshot, then a start on the same data`;
    return { what: 'recovery', machine: describeMachine(), note, rows };
  } finally {
    await side.stop();
  }
}

/** Updates records until the log has at least `wanted` entries. Returns the number of entries. */
async function write(side: SystemUnderTest, metad: MetadServers, wanted: number): Promise<number> {
  const arrival = { kind: 'closed', outstanding: 1_000 } as const;
  const plan = { arrival, records, valueBytes: 256, warmupSeconds: 0 } as const;
  await side.run({ ...plan, operation: 'insert', seconds: 0 });
  for (;;) {
    const held = sum(await appliedBy(metad, 'n1'));
    if (held >= wanted) return held;
    await side.run({ ...plan, operation: 'put', seconds: 10 });
  }
}

/**
 * Kills and restarts nodes. Returns the time until they are ready and until they applied the log.
 */
async function restarted(
  metad: MetadServers,
  nodes: MetadServers['nodes'],
  who: string,
): Promise<{ readonly name: string; readonly ms: number }[]> {
  const before = await appliedBy(metad, 'n1');
  await Promise.all(nodes.map((node) => node.end('SIGKILL')));
  const startedAt = performance.now();
  const elapsed = (): number => Math.round(performance.now() - startedAt);
  await Promise.all(nodes.map((node) => node.start(startMsMax)));
  const readyMs = elapsed();
  for (const { name } of nodes) {
    const has = async (): Promise<boolean> => reaches(await appliedBy(metad, name), before);
    await eventually(`${name} to have applied its log`, has, startMsMax);
  }
  return [
    { name: `${who}: to ready`, ms: readyMs },
    { name: `${who}: to having applied the log`, ms: elapsed() },
  ];
}

interface Described {
  readonly items: readonly { readonly partition: number; readonly appliedIndex: number }[];
}

type Applied = ReadonlyMap<number, number>;

/** Returns the applied index of every partition on one node. */
async function appliedBy(metad: MetadServers, node: string): Promise<Applied> {
  const { items } = (await metad.admin(node, 'partition', 'describe')) as Described;
  return new Map(items.map(({ partition, appliedIndex }) => [partition, appliedIndex]));
}

const reaches = (applied: Applied, wanted: Applied): boolean =>
  [...wanted].every(([partition, index]) => (applied.get(partition) ?? 0) >= index);

const sum = (applied: Applied): number => [...applied.values()].reduce((all, one) => all + one, 0);
