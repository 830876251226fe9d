import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadNode } from '../../../test/cluster/process/metad-node.js';
import { LinkProxy } from '../../../test/cluster/topology/link-proxy.js';
import { residentBytes } from '../../load/processor-use.js';
import { SystemUnderTest } from '../../load/system-under-test.js';
import { startMetad, type MetadServers } from '../../peers/metad/servers.js';
import { describeMachine } from '../../report/machine.js';
import type { Figure, FigureReport } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';

const roundTripMs = 150;
const sampleMs = 20;
const transferMsMax = 600_000;

/**
 * Measures how fast a snapshot reaches a node that is 150 ms from the broker, and how much the memory
 * of the sender and of the receiver grows meanwhile.
 */
export async function distantSnapshot(options: VersusOptions): Promise<FigureReport> {
  const records = options.quick ? 50_000 : 200_000;
  const side = await SystemUnderTest.start('metad', options.directory, (directory) =>
    startMetad({ ...options, partitions: 1, projections: false, directory }),
  );
  const { nodes, natsUrl } = side.servers;
  const proxy = await LinkProxy.listen(0, Number(new URL(natsUrl).port));
  proxy.roundTripMs = roundTripMs;
  const [stopped] = nodes.slice(-1) as [MetadNode];
  const distant = new MetadNode({ ...stopped.options, natsUrl: `nats://127.0.0.1:${proxy.port}` });
  try {
    await stopped.end('SIGTERM');
    await side.fill(records, 1_000);
    const leader = await findLeader(side.servers, nodes.slice(0, -1));
    distant.launch();
    const rows = await measureTransfer(leader, distant);
    await distant.ready(transferMsMax);
    const note = `one partition with ${records} records, and a round trip of ${roundTripMs} ms`;
    return { what: 'distant-snapshot', machine: describeMachine(), note, rows };
  } finally {
    await distant.end('SIGKILL');
    await proxy.close();
    await side.kill();
  }
}

async function findLeader(servers: MetadServers, nodes: readonly MetadNode[]): Promise<MetadNode> {
  for (const node of nodes) {
    const { items } = (await servers.admin(node.name, 'partition', 'describe')) as {
      readonly items: readonly { readonly partition: number; readonly role: string }[];
    };
    if (items.some(({ partition, role }) => partition === 1 && role === 'leader')) return node;
  }
  throw new Error('partition 1 has no leader');
}

/** The transfer lasts from the receiver's partial file to its complete one. */
async function measureTransfer(sender: MetadNode, receiver: MetadNode): Promise<Figure[]> {
  const folder = join(receiver.dataDirectory, 'snapshots');
  const endsAt = performance.now() + transferMsMax;
  const awaitFile = async (pattern: RegExp, sample?: () => void): Promise<string> => {
    for (; performance.now() < endsAt && receiver.alive; await sleep(sampleMs)) {
      sample?.();
      const name = readdirSync(folder).find((one) => pattern.test(one));
      if (name !== undefined) return join(folder, name);
    }
    throw new Error(`no file like ${pattern.source} has appeared in ${folder}`);
  };
  await awaitFile(/^p1\..*\.part$/);
  const startedAt = performance.now();
  const memory = Object.entries({ sender, receiver }).map(([role, { pid }]) => {
    const before = residentBytes(pid);
    return { role, pid, before, peak: before };
  });
  const path = await awaitFile(/^p1\.\d+\.snap$/, () => {
    for (const one of memory) one.peak = Math.max(one.peak, residentBytes(one.pid));
  });
  const seconds = (performance.now() - startedAt) / 1_000;
  const { size } = statSync(path);
  return [
    { name: 'size', unit: 'MB', value: megabytes(size) },
    { name: 'rate', unit: 'MB/s', value: megabytes(size / seconds) },
    ...memory.map(({ role, before, peak }) => ({
      name: `memory growth of the ${role}`,
      unit: 'MB',
      value: megabytes(peak - before),
    })),
  ];
}

const megabytes = (bytes: number): number => Math.round(bytes / 100_000) / 10;
