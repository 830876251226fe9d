import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import { ensureFolder, type SystemUnderTest } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';
import { checkExpandedDisks, DISK, EXPANDED_DISK, putDisks } from './disks.js';
import { recordsPerBatch, sumOfTerms, timeKindChange } from './filled-kinds.js';
import { measureIdleJobs } from './idle-jobs.js';
import { PLAN, startFilledLoad } from './load.js';

const otherRecords = 2_000;

/**
 * Adds a computed field to a filled kind, while another kind is written at the highest rate. Without
 * an argument, it first measures every job that touches all records on an idle cluster.
 */
export async function kindChange(options: VersusOptions, argument: string): Promise<FigureReport> {
  const sizes = (argument || (options.quick ? '10000' : '100000,1000000')).split(',').map(Number);
  assert(
    sizes.every((size) => size > 0 && size % recordsPerBatch === 0),
    `the numbers of records must be positive multiples of ${recordsPerBatch}`,
  );
  const rows = argument === '' ? await measureIdleJobs(options) : [];
  for (const records of sizes) {
    const directory = ensureFolder(options, `metad-${records}`);
    const servers = await startMetad({ ...options, directory });
    try {
      const measured = await measure(servers, directory, records);
      rows.push(...measured.map((row) => ({ ...row, name: `${row.name}, ${records} records` })));
    } finally {
      await servers.stop();
    }
  }
  const note = `256 outstanding puts to another kind; ${options.projections ? 'with' : 'no'} tables`;
  return { what: 'kind-change', machine: describeMachine(), note, rows };
}

/** Measures only the idle cluster. `jobs` is a list of names with commas, or empty for all jobs. */
export async function idleJobs(options: VersusOptions, jobs: string): Promise<FigureReport> {
  const rows = await measureIdleJobs(options, jobs === '' ? undefined : jobs.split(','));
  const note = `no other load; ${options.projections ? 'with' : 'no'} tables`;
  return { what: 'idle-jobs', machine: describeMachine(), note, rows };
}

async function measure(
  servers: MetadServers,
  directory: string,
  records: number,
): Promise<FigureReport['rows']> {
  const metad = await MetadClient.connect({
    servers: servers.natsUrl,
    namespace: 'disks',
    timeoutMs: 60_000,
  });
  const settings = { kind: 'item', namespace: 'bench', records: otherRecords } as const;
  const load = await startFilledLoad(servers, directory, settings);
  try {
    await metad.admin('kind.apply', { written: DISK });
    await putDisks(metad, records);
    await servers.settled?.();
    await writeRateDuring(load, sleep(3_000));
    const before = await writeRateDuring(load, sleep(5_000));
    const terms = await sumOfTerms(servers);
    const changed = timeKindChange(metad, EXPANDED_DISK);
    const during = await writeRateDuring(load, changed);
    const seconds = await changed;
    const elections = (await sumOfTerms(servers)) - terms;
    await servers.settled?.();
    const after = await writeRateDuring(load, sleep(20_000));
    await checkExpandedDisks(metad, records);
    return [
      { name: 'duration', unit: 's', value: Number(seconds.toFixed(1)) },
      { name: 'speed', unit: 'records/s', value: Math.round(records / seconds) },
      { name: 'elections', unit: 'count', value: elections },
      { name: 'other writes before', unit: 'commands/s', value: Math.round(before) },
      {
        name: 'other writes during, of before',
        unit: 'ratio',
        value: Number((during / before).toFixed(2)),
      },
      // The load slows a cluster down by itself, as its history and deduplication table grow.
      {
        name: 'other writes during, of after',
        unit: 'ratio',
        value: Number((during / after).toFixed(2)),
      },
    ];
  } finally {
    await Promise.all([metad.close(), load.stop()]);
  }
}

async function writeRateDuring(load: SystemUnderTest, work: Promise<unknown>): Promise<number> {
  const plan = {
    ...PLAN,
    operation: 'put',
    records: otherRecords,
    warmupSeconds: 0,
    seconds: 1,
  } as const;
  const sum = { completed: 0, seconds: 0, isFinal: false };
  void Promise.allSettled([work]).then(() => (sum.isFinal = true));
  while (!sum.isFinal) {
    const { completed, seconds, failed, firstError } = await load.run(plan);
    assert(failed === 0, `${failed} writes failed: ${firstError}`);
    sum.completed += completed;
    sum.seconds += seconds;
  }
  return sum.completed / sum.seconds;
}
