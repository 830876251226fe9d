import assert from 'node:assert/strict';
import { eventually } from '../../../test/cluster/process/child.js';
import type { MetadNode } from '../../../test/cluster/process/metad-node.js';
import { residentBytes } from '../../load/processor-use.js';
import { SystemUnderTest } from '../../load/system-under-test.js';
import { LAYOUTS, startMetad, type MetadServers } from '../../peers/metad/servers.js';
import { rebuildInNode } from '../../projection/node-rebuild.js';
import { describeMachine } from '../../report/machine.js';
import type { Figure, FigureReport } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';
import { fillItems } from '../../control-plane/filled-kinds.js';

const waitMsMax = 600_000;
const WRITES = { kind: 'open', perSecond: 200, outstandingMax: 4_096 } as const;

interface Replica {
  readonly partition: number;
  readonly role: string;
  readonly term: number;
}

/**
 * Measures the large operations on one namespace in both layouts, while writes continue.
 *
 * One namespace has 600,000 records and tables, and gets 200 writes per second. The leader takes a
 * snapshot, a follower that has missed all records catches up, the table is rebuilt, and the
 * follower restarts after SIGKILL. Memory is the largest resident set of any node.
 */
export async function largeNamespace(options: VersusOptions): Promise<FigureReport> {
  const records = options.quick ? 20_000 : 600_000;
  const rows: Figure[] = [];
  for (const [name, layout] of Object.entries(LAYOUTS)) {
    const side = await SystemUnderTest.start(name, options.directory, (directory) =>
      startMetad({ ...options, ...layout, projections: true, directory }),
    );
    const figures = await measure(side, records).finally(() => side.kill());
    rows.push(...figures.map((row) => ({ ...row, name: `${name}: ${row.name}` })));
  }
  const note = `${records} records, and ${WRITES.perSecond} writes per second`;
  return { what: 'large-namespace', machine: describeMachine(), note, rows };
}

async function measure(side: SystemUnderTest<MetadServers>, records: number): Promise<Figure[]> {
  const { servers } = side;
  const { leader, follower, partitions } = await findRoles(servers);
  // The follower misses all records, so that it needs a snapshot.
  await follower.end('SIGKILL');
  await fillItems(servers, records);
  const termsBefore = await sumOfTerms(servers, leader);
  const operations = {
    snapshot: async () => {
      for (const partition of partitions) {
        const reply = await servers.admin(
          leader.name,
          'backup',
          'snapshot',
          { partition },
          waitMsMax,
        );
        assert.deepEqual(reply, {});
      }
    },
    'catch-up': () => follower.start(waitMsMax),
    rebuild: () => rebuildInNode(servers, 'item'),
    restart: () => follower.end('SIGKILL').then(() => follower.start(waitMsMax)),
  };
  let peakBytes = 0;
  const sampling = setInterval(() => {
    for (const { pid, alive } of servers.nodes)
      if (alive) peakBytes = Math.max(peakBytes, residentBytes(pid));
  }, 100);
  const rows: Figure[] = [];
  try {
    for (const [name, operation] of Object.entries(operations)) {
      rows.push({ name, unit: 's', value: await timeBesideWrites(side, operation) });
      console.log(`  ${side.label}, ${name}: ${rows.at(-1)?.value} s`);
      // The lag of the tables can be measured only when all nodes run.
      if (name === 'catch-up') await servers.settled?.();
    }
  } finally {
    clearInterval(sampling);
  }
  return [
    ...rows,
    { name: 'elections', unit: 'terms', value: (await sumOfTerms(servers, leader)) - termsBefore },
    { name: 'peak memory', unit: 'MB', value: Math.round(peakBytes / 1e6) },
  ];
}

async function timeBesideWrites(
  side: SystemUnderTest,
  operation: () => Promise<unknown>,
): Promise<number> {
  const startedAt = performance.now();
  let endedAt = Infinity;
  const write = async (): Promise<void> => {
    const plan = {
      arrival: WRITES,
      records: 10_000,
      valueBytes: 256,
      seconds: 1,
      warmupSeconds: 0,
    };
    while (endedAt === Infinity) {
      const { failed, firstError } = await side.run({ ...plan, operation: 'put' });
      assert(failed === 0, `${failed} writes failed: ${firstError}`);
    }
  };
  await Promise.all([operation().finally(() => (endedAt = performance.now())), write()]);
  return Math.round((endedAt - startedAt) / 100) / 10;
}

const replicasOf = async (servers: MetadServers, { name }: MetadNode): Promise<Replica[]> =>
  ((await servers.admin(name, 'partition', 'describe')) as { items: Replica[] }).items;

const sumOfTerms = async (servers: MetadServers, node: MetadNode): Promise<number> =>
  (await replicasOf(servers, node)).reduce((sum, { term }) => sum + term, 0);

/** Waits until one node leads all partitions. The follower is not n1, which runs the rebuild. */
function findRoles(servers: MetadServers) {
  const find = async () => {
    for (const leader of servers.nodes) {
      const replicas = await replicasOf(servers, leader);
      if (replicas.some(({ role }) => role !== 'leader')) continue;
      const follower = servers.nodes.findLast((node) => node !== leader) as MetadNode;
      return { leader, follower, partitions: replicas.map(({ partition }) => partition) };
    }
    return null;
  };
  return eventually('one leader of all partitions', find, waitMsMax);
}
