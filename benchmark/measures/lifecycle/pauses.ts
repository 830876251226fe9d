import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { MetadClient } from '@metad/client';
import { parseLogPosition } from '@metad/contract';
import { eventually } from '../../../test/cluster/process/child.js';
import type { MetadNode } from '../../../test/cluster/process/metad-node.js';
import { currentBuild } from '../../../test/cluster/process/release-builds.js';
import { sumOfTerms, timeKindChange } from '../../control-plane/filled-kinds.js';
import { raiseQuota, startMetad, type MetadServers } from '../../peers/metad/servers.js';
import { describeMachine } from '../../report/machine.js';
import type { Figure, FigureReport } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';
import {
  declareDisks,
  DISK,
  DISK_WITH_ERRORS,
  DISK_WITH_INDEXES,
  disksPerRack,
  EXPANDED_DISK,
  putRacksOfDisks,
  RACK,
} from './ruled-disks.js';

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
  const keyFile = join(options.directory, 'field.keys');
  const pausesFile = join(options.directory, 'pauses');
  await writeFile(keyFile, `${randomBytes(32).toString('base64')}\n`, { mode: 0o600 });
  await writeFile(pausesFile, '');
  const servers = await startMetad({
    ...options,
    projections: true,
    environment: { METAD_FIELD_KEYS_FILE: keyFile, PAUSES_FILE: pausesFile },
    nodeFlags: ['--import', new URL('pause-recorder.js', import.meta.url).href],
  });
  const connection = { servers: servers.natsUrl, namespace, timeoutMs: 60_000 };
  const metad = await MetadClient.connect(connection);
  const rows: Figure[] = [];
  try {
    await raiseQuota(servers, namespace, records);
    const operations = await prepare(servers, metad, records, options.directory);
    for (const [name, operation] of Object.entries(operations)) {
      const figures = await measure(servers, operation, pausesFile);
      const texts = figures.map((row) => `${row.name} ${row.value} ${row.unit}`.trim());
      console.log(`  ${name}: ${texts.join(', ')}`);
      rows.push(...figures.map((row) => ({ ...row, name: `${name}: ${row.name}` })));
    }
  } finally {
    await metad.close();
    await servers.stop();
  }
  const electing = rows.filter(({ name, value }) => name.endsWith('elections') && value > 0);
  assert.deepEqual(electing, [], 'there was an election');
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
  const position = await declareDisks(metad);
  const [partition = 1] = parseLogPosition(position).indexes.keys();
  const [leader = 'n1'] = (await servers.leaders?.())?.split(' ')[partition - 1]?.split('@') ?? [];
  const follower = servers.nodes.findLast(({ name }) => name !== leader) as MetadNode;
  await follower.end('SIGKILL');
  await putRacksOfDisks(metad, records);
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
      await metad.command<string>('DeleteDisk', { rack: 'r0', slot: 's0' });
      await metactl(`erase disk r0/s0 --namespace ${namespace} ${confirmed}`);
    },
    cascade: async () => {
      await metad.command<string>('DeleteRack', { rack: 'r1' });
      const isGone = async (): Promise<true | null> =>
        (await metad.kind(RACK).find({ rack: 'r1' })) === null || null;
      await eventually(`the deletion of ${disksPerRack} disks`, isGone, waitMsMax);
    },
    'family erasure': () => metactl(`erase rack r1 --namespace ${namespace} ${confirmed}`),
    'new errors': () => timeKindChange(metad, DISK_WITH_ERRORS),
    'new indexes': () => timeKindChange(metad, DISK_WITH_INDEXES),
    trim: () => metactl(`retention trim --before now ${confirmed}`),
    'kind change': () => timeKindChange(metad, EXPANDED_DISK),
  };
}

async function measure(
  servers: MetadServers,
  operation: () => Promise<unknown>,
  pausesFile: string,
): Promise<Figure[]> {
  const hasAllNodes = servers.nodes.every(({ alive }) => alive);
  const terms = hasAllNodes ? await sumOfTerms(servers) : null;
  // The metric must no longer cover the previous operation.
  await sleep(metricMsMax);
  const [startedAt, since] = [performance.now(), Date.now()];
  let [endedAt, longest] = [Infinity, 0];
  const sample = async (node: MetadNode): Promise<void> => {
    while (performance.now() < endedAt + sampleIntervalMs) {
      await sleep(sampleIntervalMs);
      longest = Math.max(longest, await readPauseMs(node));
    }
  };
  const running = operation().finally(() => (endedAt = performance.now()));
  await Promise.all([running, ...servers.nodes.map(sample)]);
  const elections = terms === null ? 0 : (await sumOfTerms(servers)) - terms;
  return [
    { name: 'time', unit: 's', value: Math.round((endedAt - startedAt) / 100) / 10 },
    { name: 'longest pause', unit: 'ms', value: Math.round(longest) },
    { name: 'CPU time of a pause', unit: 'ms', value: await readCpuMsMax(pausesFile, since) },
    { name: 'elections', unit: '', value: elections },
  ];
}

/** Returns the most CPU time that any node has spent in one turn of its event loop since a time. */
async function readCpuMsMax(pausesFile: string, since: number): Promise<number> {
  let most = 0;
  for (const line of (await readFile(pausesFile, 'utf8')).split('\n')) {
    const [at = 0, cpuMs = 0] = line.split(' ').map(Number);
    if (at >= since) most = Math.max(most, cpuMs);
  }
  return most;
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
