import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { currentBuild, type Build } from '../../test/cluster/process/release-builds.js';
import { totalCpuSeconds } from '../load/processor-use.js';
import { ensureFolder } from '../load/system-under-test.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { buildsToCompare } from './baseline/builds.js';
import type { VersusOptions } from './versus.js';

const watches = 1_000;
const replyMsMax = 60_000;
const program = new URL('../client/idle-watch-process.js', import.meta.url);

interface Plan {
  readonly settleMs: number;
  readonly seconds: number;
  readonly maxStaleMs?: number;
}

const unbounded: Plan = { settleMs: 15_000, seconds: 20 };

/**
 * Compares the cost of 1,000 idle watches with that in another build. Both clusters are measured at
 * the same time, so that the machine's speed affects them alike.
 */
export async function idleWatches(options: VersusOptions, other: string): Promise<FigureReport> {
  const sides: { label: string; build: Build; servers: MetadServers }[] = [];
  try {
    for (const [label, build] of Object.entries(await buildsToCompare(other))) {
      const own = { build, place: sides.length, directory: ensureFolder(options, label) };
      const servers = await startMetad({ ...options, ...own, projections: false });
      sides.push({ label, build, servers });
    }
    const rows = await Promise.all(
      sides.map(({ label, build, servers }) => measure(label, build, servers, unbounded)),
    );
    const note = `means over ${unbounded.seconds} s; each build runs with its own client library`;
    return { what: 'idle-watches', machine: describeMachine(), note, rows: rows.flat() };
  } finally {
    await Promise.all(sides.map(({ servers }) => servers.stop()));
  }
}

/** Measures the cost of 1,000 idle caches that ask for confirmations. */
export async function idleBoundedCaches(options: VersusOptions): Promise<FigureReport> {
  const plan = { settleMs: 22_000, seconds: options.quick ? 3 : 10, maxStaleMs: 2_000 };
  const servers = await startMetad({ ...options, projections: false });
  try {
    const rows = await measure(`maxStaleMs ${plan.maxStaleMs}`, currentBuild, servers, plan);
    const note = `means over ${plan.seconds} s`;
    return { what: 'idle-bounded-caches', machine: describeMachine(), note, rows };
  } finally {
    await servers.stop();
  }
}

async function measure(
  label: string,
  build: Build,
  servers: MetadServers,
  { settleMs, seconds, maxStaleMs }: Plan,
): Promise<Figure[]> {
  const bound = maxStaleMs === undefined ? [] : [String(maxStaleMs)];
  const child = fork(program, [build.client, servers.natsUrl, ...bound]);
  const nextReply = async (): Promise<number> =>
    Number((await once(child, 'message', { signal: AbortSignal.timeout(replyMsMax) }))[0]);
  const addWatches = (count: number): Promise<number> => {
    child.send(count);
    return nextReply();
  };
  const countMessages = (): Promise<number> => addWatches(0);
  const groups = Object.entries({ ...servers.groups?.(), client: [child.pid ?? -1] });
  const rows: Figure[] = [];
  try {
    await nextReply();
    for (const count of [0, watches]) {
      await addWatches(count);
      await sleep(settleMs);
      const messagesBefore = await countMessages();
      const cpuBefore = groups.map(([, pids]) => totalCpuSeconds(pids));
      await sleep(seconds * 1_000);
      const prefix = `${label}, ${count} watches`;
      for (const [at, [group, pids]] of groups.entries()) {
        const cores = (totalCpuSeconds(pids) - (cpuBefore[at] ?? 0)) / seconds;
        const value = Math.round(cores * 1_000) / 10;
        rows.push({ name: `${prefix}: ${group}`, unit: '% of a core', value });
      }
      const value = Math.round(((await countMessages()) - messagesBefore) / seconds);
      rows.push({ name: `${prefix}: messages`, unit: 'per second', value });
    }
    return rows;
  } finally {
    child.kill();
  }
}
