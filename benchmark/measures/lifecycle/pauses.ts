import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { MetadClient } from '@metad/client';
import { parseLogPosition } from '@metad/contract';
import type { MetadNode } from '../../../test/cluster/process/metad-node.js';
import { currentBuild } from '../../../test/cluster/process/release-builds.js';
import { DISK, EXPANDED_DISK, putDisks } from '../../control-plane/disks.js';
import { sumOfTerms, timeKindChange } from '../../control-plane/filled-kinds.js';
import { startMetad, type MetadServers } from '../../peers/metad/servers.js';
import { describeMachine } from '../../report/machine.js';
import type { Figure, FigureReport } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';

const namespace = 'disks';
const waitMsMax = 1_200_000;
/** The metric of the longest pause covers between one and two seconds. */
const sampleIntervalMs = 900;
const metricMsMax = 2_000;
const PAUSE_METRIC = /^metad_event_loop_delay_max_seconds\S* (\S+)$/m;

type Operations = Readonly<Record<string, () => Promise<unknown>>>;

/** Measures the longest pause of any node's event loop during each operation on a large namespace. */
export async function pauses(options: VersusOptions): Promise<FigureReport> {
  const records = options.quick ? 100_000 : 1_000_000;
  const servers = await startMetad({ ...options, projections: true, isGathered: true });
  const connection = { servers: servers.natsUrl, namespace, timeoutMs: 60_000 };
  const metad = await MetadClient.connect(connection);
  const rows: Figure[] = [];
  try {
    await metad.admin('kind.apply', { written: DISK });
    const operations = await prepare(servers, metad, records, options.directory);
    for (const [name, operation] of Object.entries(operations)) {
      const figures = await measure(servers, operation);
      console.log(`  ${name}: ${figures.map(({ value, unit }) => `${value} ${unit}`).join(', ')}`);
      rows.push(...figures.map((row) => ({ ...row, name: `${name}: ${row.name}` })));
    }
  } finally {
    await metad.close();
    await servers.stop();
  }
  const note = `${records} records in one gathered namespace, three nodes with tables`;
  return { what: 'pauses', machine: describeMachine(), note, rows };
}

/** Creates the records while a follower is down, and returns the operations in their order. */
async function prepare(
  servers: MetadServers,
  metad: MetadClient,
  records: number,
  directory: string,
): Promise<Operations> {
  const metactl = (line: string): Promise<unknown> => {
    const env = { ...process.env, NATS_URL: servers.natsUrl };
    const args = [currentBuild.metactl, ...line.split(' ')];
    return promisify(execFile)(process.execPath, args, { env });
  };
  const first = { rack: 'r0', slot: 's0' };
  const { position } = await metad.command<string>('PutDisk', { ...first, sizeGb: 1 });
  const [partition = 1] = parseLogPosition(position).indexes.keys();
  const [leader = 'n1'] = (await servers.leaders?.())?.split(' ')[partition - 1]?.split('@') ?? [];
  const follower = servers.nodes.findLast(({ name }) => name !== leader) as MetadNode;
  await follower.end('SIGKILL');
  await putDisks(metad, records);
  const confirmed = `--yes --wait --wait-ms ${waitMsMax}`;
  return {
    snapshot: async () =>
      assert.deepEqual(
        await servers.admin(leader, 'backup', 'snapshot', { partition }, waitMsMax),
        {},
      ),
    'catch-up': () => follower.start(waitMsMax).then(() => servers.settled?.()),
    comparison: () => metactl('check digest'),
    cache: async () => {
      const cache = metad.kind(DISK).cache();
      await cache.ready();
      assert.equal(cache.size, records);
      await cache.close();
    },
    verification: () => metactl(`projection verify disk --node ${leader}`),
    rebuild: () => metactl(`projection rebuild disk --node ${leader}`),
    backup: () => metactl(`backup create ${join(directory, 'backup')}`),
    erasure: async () => {
      await metad.command<string>('DeleteDisk', first);
      await metactl(`erase disk r0/s0 --namespace ${namespace} ${confirmed}`);
    },
    trim: () => metactl(`retention trim --before now ${confirmed}`),
    'kind change': () => timeKindChange(metad, EXPANDED_DISK),
  };
}

async function measure(
  servers: MetadServers,
  operation: () => Promise<unknown>,
): Promise<Figure[]> {
  const hasAllNodes = servers.nodes.every(({ alive }) => alive);
  const terms = hasAllNodes ? await sumOfTerms(servers) : null;
  // The metric must no longer cover the previous operation.
  await sleep(metricMsMax);
  const startedAt = performance.now();
  let [endedAt, longest] = [Infinity, 0];
  const sample = async (node: MetadNode): Promise<void> => {
    while (performance.now() < endedAt + sampleIntervalMs) {
      await sleep(sampleIntervalMs);
      longest = Math.max(longest, await readPauseMs(node));
    }
  };
  const running = operation().finally(() => (endedAt = performance.now()));
  await Promise.all([running, ...servers.nodes.map(sample)]);
  assert(terms === null || terms === (await sumOfTerms(servers)), 'there was an election');
  return [
    { name: 'time', unit: 's', value: Math.round((endedAt - startedAt) / 100) / 10 },
    { name: 'longest pause', unit: 'ms', value: Math.round(longest) },
  ];
}

/** Returns 0 for a node that is down, or that has not yet opened its port. */
async function readPauseMs(node: MetadNode): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${node.options.httpPort}/metrics`).catch(
    () => null,
  );
  if (response === null) return 0;
  const seconds = PAUSE_METRIC.exec(await response.text())?.[1];
  assert(seconds !== undefined, `${node.name} does not report the pauses of its event loop`);
  return Number(seconds) * 1_000;
}
