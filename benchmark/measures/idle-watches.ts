import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Build } from '../../test/cluster/process/release-builds.js';
import { totalCpuSeconds } from '../load/processor-use.js';
import { ensureFolder } from '../load/system-under-test.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { buildsToCompare } from './baseline/builds.js';
import type { VersusOptions } from './versus.js';

const watches = 1_000;
const settleMs = 15_000;
const seconds = 20;
const replyMsMax = 60_000;
const program = new URL('../client/idle-watch-process.js', import.meta.url);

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
      sides.map(({ label, build, servers }) => measure(label, build, servers)),
    );
    const note = `means over ${seconds} s; each build runs with its own client library`;
    return { what: 'idle-watches', machine: describeMachine(), note, rows: rows.flat() };
  } finally {
    await Promise.all(sides.map(({ servers }) => servers.stop()));
  }
}

async function measure(label: string, build: Build, servers: MetadServers): Promise<Figure[]> {
  const child = fork(program, [build.client, servers.natsUrl]);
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
