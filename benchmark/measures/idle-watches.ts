import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { totalCpuSeconds } from '../load/processor-use.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const watches = 1_000;
const replyMsMax = 60_000;
const program = new URL('../client/idle-watch-process.js', import.meta.url);

interface Plan {
  readonly settleMs: number;
  readonly seconds: number;
  readonly maxStaleMs?: number;
}

export const idleWatches = (options: VersusOptions): Promise<FigureReport> =>
  report('idle-watches', options, { settleMs: 15_000, seconds: 20 });

/** Measures idle caches that ask for confirmations. */
export const idleBoundedCaches = (options: VersusOptions): Promise<FigureReport> =>
  report('idle-bounded-caches', options, { settleMs: 22_000, seconds: 10, maxStaleMs: 2_000 });

async function report(what: string, options: VersusOptions, plan: Plan): Promise<FigureReport> {
  const servers = await startMetad({ ...options, projections: false });
  try {
    const rows = await measure(servers, plan);
    return { what, machine: describeMachine(), note: `means over ${plan.seconds} s`, rows };
  } finally {
    await servers.stop();
  }
}

/** Measures the CPU time and the messages of an idle cluster, without and with 1,000 caches. */
async function measure(
  servers: MetadServers,
  { settleMs, seconds, maxStaleMs }: Plan,
): Promise<Figure[]> {
  const bound = maxStaleMs === undefined ? [] : [String(maxStaleMs)];
  const child = fork(program, [servers.natsUrl, ...bound]);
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
      const prefix = `${count} watches`;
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
