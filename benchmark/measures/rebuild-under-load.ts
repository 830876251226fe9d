import { setTimeout as sleep } from 'node:timers/promises';
import type { JobReply } from '@metad/contract';
import { SystemUnderTest } from '../load/system-under-test.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const PARTITION_COUNTS = [8, 1_024];
const plan = {
  operation: 'put',
  arrival: { kind: 'closed', outstanding: 256 },
  records: 10_000,
  valueBytes: 256,
  warmupSeconds: 0,
} as const;
const pollIntervalMs = 250;
const rebuildMsMax = 300_000;

/**
 * Rebuilds a table while 256 callers write as fast as three nodes allow. Throws unless each job ends
 * with a table that equals the live one. `partitions` selects one cluster size instead of both.
 */
export async function rebuildUnderLoad(
  options: VersusOptions,
  partitions: number | null,
): Promise<FigureReport> {
  const rows: Figure[] = [];
  for (const count of partitions === null ? PARTITION_COUNTS : [partitions])
    rows.push(...(await measure({ ...options, partitions: count })));
  const note = 'three nodes, shared tables, 256 outstanding puts to 10,000 records';
  return { what: 'rebuild-load', machine: describeMachine(), note, rows };
}

async function measure(options: VersusOptions): Promise<Figure[]> {
  const label = `${options.partitions} partitions`;
  const side = await SystemUnderTest.start(label, options.directory, (directory) =>
    startMetad({ ...options, projections: true, kind: 'resource', directory }),
  );
  try {
    const before = await side.run({ ...plan, seconds: options.quick ? 2 : 10 });
    const load = { isRunning: true, completed: 0, seconds: 0 };
    const write = async (): Promise<void> => {
      while (load.isRunning) {
        const { completed, seconds } = await side.run({ ...plan, seconds: 5 });
        load.completed += completed;
        load.seconds += seconds;
      }
    };
    const [{ job, seconds }] = await Promise.all([
      runRebuild(side.servers).finally(() => (load.isRunning = false)),
      write(),
    ]);
    const during = Math.round(load.completed / load.seconds);
    return [
      { name: `${label}: time until the job ends`, unit: 's', value: Number(seconds.toFixed(1)) },
      { name: `${label}: entries applied`, unit: 'entries', value: job.done },
      { name: `${label}: writes before`, unit: 'commands/s', value: Math.round(before.perSecond) },
      { name: `${label}: writes meanwhile`, unit: 'commands/s', value: during },
    ];
  } finally {
    await side.kill();
  }
}

async function runRebuild(servers: MetadServers): Promise<{ job: JobReply; seconds: number }> {
  const startedAt = performance.now();
  const body = { name: 'resource' };
  const { jobId } = (await servers.admin('n1', 'projection', 'rebuild', body)) as JobReply;
  for (;;) {
    await sleep(pollIntervalMs);
    const job = (await servers.admin('n1', 'job', 'show', { jobId })) as JobReply;
    const elapsedMs = performance.now() - startedAt;
    if (job.report?.equalsLive === true) return { job, seconds: elapsedMs / 1_000 };
    if (job.state !== 'running' || elapsedMs > rebuildMsMax)
      throw new Error(`the rebuild did not end with an equal table: ${JSON.stringify(job)}`);
  }
}
