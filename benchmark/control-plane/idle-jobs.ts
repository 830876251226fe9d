// Measures the jobs that touch every record on a cluster without other load. The yardstick is a
// client that changes as many records in batches.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import { totalCpuSeconds } from '../load/processor-use.js';
import { ensureFolder } from '../load/system-under-test.js';
import { fillBucket, removeBucket } from '../measures/bucket.js';
import { appendKey, timeRotation } from '../measures/secrets.js';
import type { VersusOptions } from '../measures/versus.js';
import { namespace } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import type { Figure } from '../report/report.js';
import { checkExpandedDisks, DISK, EXPANDED_DISK, putDisks } from './disks.js';
import { fillInBatches, sumOfTerms, timeKindChange } from './filled-kinds.js';
import { deleteFolder, FILE, fillFolder, FOLDER } from './folders.js';
import { readRecords } from './load.js';

const pollMs = 50;
const TOKEN = {
  kind: 'token',
  about: 'A secret',
  key: ['team', 'name'],
  fields: { value: { type: 'text', secret: true } },
};

interface Bench {
  readonly options: VersusOptions;
  readonly servers: MetadServers;
  readonly metad: MetadClient;
  readonly keyFile: string;
  readonly records: number;
}

/** A job prepares its records, passes the part that is measured to `measure`, and checks the result. */
type Job = (
  bench: Bench,
  measure: (work: () => Promise<unknown>) => Promise<void>,
) => Promise<void>;

/** The jobs run in this order, because the first three share the disks that the client has written. */
const JOBS: Readonly<Record<string, Job>> = {
  change: async ({ metad, records }, measure) => {
    await measure(() => timeKindChange(metad, EXPANDED_DISK));
    await checkExpandedDisks(metad, records);
  },
  bucket: async ({ servers }, measure) => {
    await measure(() => fillBucket(servers, DISK.kind));
    await removeBucket(servers);
  },
  remove: ({ metad }, measure) => measure(() => removeWithRecords(metad, DISK.kind)),
  cascade: async ({ metad, records }, measure) => {
    for (const written of [FOLDER, FILE]) await metad.admin('kind.apply', { written });
    await fillFolder(metad, records);
    await measure(() => deleteFolder(metad, records));
    await readRecords(metad.kind(FILE), 0);
  },
  rotation: async ({ options, servers, metad, keyFile, records }, measure) => {
    await metad.admin('kind.apply', { written: TOKEN });
    await fillInBatches(metad, 'PutToken', records, (batch, at) => ({
      team: `t${batch}`,
      name: `n${at}`,
      value: String(at).padEnd(32, 'v'),
    }));
    appendKey(keyFile);
    await measure(() => timeRotation(options, servers, records));
  },
};

export async function measureIdleJobs(
  options: VersusOptions,
  names: readonly string[] = Object.keys(JOBS),
): Promise<Figure[]> {
  for (const name of names) assert(name in JOBS, `the jobs are ${Object.keys(JOBS).join(', ')}`);
  const directory = ensureFolder(options, 'idle');
  const keyFile = join(directory, 'field-keys');
  appendKey(keyFile);
  const environment = { METAD_FIELD_KEYS_FILE: keyFile };
  const servers = await startMetad({ ...options, directory, environment, jetstream: true });
  try {
    const metad = await MetadClient.connect({
      servers: servers.natsUrl,
      namespace,
      timeoutMs: 60_000,
    });
    const bench = { options, servers, metad, keyFile, records: options.quick ? 10_000 : 50_000 };
    return await compareWithBatches(bench, names).finally(() => metad.close());
  } finally {
    await servers.stop();
  }
}

async function compareWithBatches(bench: Bench, names: readonly string[]): Promise<Figure[]> {
  const { servers, metad, records } = bench;
  await metad.admin('kind.apply', { written: DISK });
  await putDisks(metad, records, 1);
  const terms = await sumOfTerms(servers);
  const batches = await measureCost(bench, () => putDisks(metad, records));
  const rows = figuresOf('batches', batches, batches);
  for (const [name, job] of Object.entries(JOBS)) {
    if (!names.includes(name)) continue;
    await job(bench, async (work) => {
      const cost = await measureCost(bench, work);
      console.error(`  ${name}: ${Math.round(cost.perSecond)} records/s`);
      rows.push(...figuresOf(name, cost, batches));
    });
  }
  const elections = (await sumOfTerms(servers)) - terms;
  return [...rows, { name: 'idle elections', unit: 'count', value: elections }];
}

interface Cost {
  readonly perSecond: number;
  readonly cpuMicros: number;
}

/** Both figures include the wait for the tables, so that no work is left for the next measurement. */
async function measureCost(
  { servers, records }: Bench,
  work: () => Promise<unknown>,
): Promise<Cost> {
  await servers.settled?.();
  const [cpuBefore, startedAt] = [totalCpuSeconds(servers.nodePids()), performance.now()];
  await work();
  await servers.settled?.();
  const seconds = (performance.now() - startedAt) / 1_000;
  const cpuSeconds = totalCpuSeconds(servers.nodePids()) - cpuBefore;
  return { perSecond: records / seconds, cpuMicros: (cpuSeconds * 1e6) / records };
}

const figuresOf = (name: string, { perSecond, cpuMicros }: Cost, batches: Cost): Figure[] => [
  { name: `${name}: rate`, unit: 'records/s', value: Math.round(perSecond) },
  {
    name: `${name}: relative rate`,
    unit: 'ratio',
    value: Number((perSecond / batches.perSecond).toFixed(2)),
  },
  { name: `${name}: CPU time`, unit: 'µs/record', value: Math.round(cpuMicros) },
];

async function removeWithRecords(metad: MetadClient, kind: string): Promise<void> {
  await metad.admin('kind.remove', { kind, withRecords: true });
  for (;;) {
    const { items } = (await metad.admin('kind.list', {})) as { items: { kind: string }[] };
    if (items.every((one) => one.kind !== kind)) return;
    await sleep(pollMs);
  }
}
