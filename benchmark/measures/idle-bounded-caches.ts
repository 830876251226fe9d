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

const replyMsMax = 60_000;
const program = new URL('../client/idle-watch-process.js', import.meta.url);

interface Load {
  readonly name: string;
  readonly watches: number;
  readonly connections: number;
}

const NO_WATCHES: Load = { name: '0 watches', watches: 0, connections: 1 };
const ONE_CONNECTION: Load = { name: '1000 watches', watches: 1_000, connections: 1 };
const OWN_CONNECTIONS: Load = { name: '1000 connections', watches: 1_000, connections: 1_000 };

interface Plan {
  readonly loads: readonly Load[];
  readonly settleMs: number;
  readonly seconds: number;
  readonly maxStaleMs: number;
}

/** Measures idle caches that ask for confirmations, and then the nodes and the client of `release`. */
export async function idleBoundedCaches(
  options: VersusOptions,
  release: string,
): Promise<FigureReport> {
  const loads = [NO_WATCHES, ONE_CONNECTION, OWN_CONNECTIONS];
  const plan = { loads, settleMs: options.quick ? 5_000 : 22_000, seconds: 10, maxStaleMs: 2_000 };
  const rows = await measureBuild(options, plan, currentBuild);
  if (release) {
    const { baseline } = await buildsToCompare(release);
    const directory = ensureFolder(options, 'release');
    for (const row of await measureBuild({ ...options, directory }, plan, baseline))
      rows.push({ ...row, name: `${release}: ${row.name}` });
  }
  const note = `means over ${plan.seconds} s`;
  return { what: 'idle-bounded-caches', machine: describeMachine(), note, rows };
}

async function measureBuild(options: VersusOptions, plan: Plan, build: Build): Promise<Figure[]> {
  const servers = await startMetad({ ...options, projections: false, build });
  try {
    const rows: Figure[] = [];
    for (const load of plan.loads) rows.push(...(await measure(servers, build, plan, load)));
    return rows;
  } finally {
    await servers.stop();
  }
}

/** Measures the CPU time and the messages of a cluster to which nothing is written. */
async function measure(
  servers: MetadServers,
  build: Build,
  { settleMs, seconds, maxStaleMs }: Plan,
  { name, watches, connections }: Load,
): Promise<Figure[]> {
  const child = fork(program, [
    servers.natsUrl,
    build.client,
    String(connections),
    String(maxStaleMs),
  ]);
  const nextReply = async (): Promise<number> =>
    Number((await once(child, 'message', { signal: AbortSignal.timeout(replyMsMax) }))[0]);
  const addWatches = (count: number): Promise<number> => {
    child.send(count);
    return nextReply();
  };
  const countMessages = (): Promise<number> => addWatches(0);
  const groups = Object.entries({ ...servers.groups?.(), client: [child.pid ?? -1] });
  try {
    await nextReply();
    await addWatches(watches);
    await sleep(settleMs);
    const messagesBefore = await countMessages();
    const cpuBefore = groups.map(([, pids]) => totalCpuSeconds(pids));
    await sleep(seconds * 1_000);
    const rows: Figure[] = groups.map(([group, pids], at) => {
      const cores = (totalCpuSeconds(pids) - (cpuBefore[at] ?? 0)) / seconds;
      const value = Math.round(cores * 1_000) / 10;
      return { name: `${name}: ${group}`, unit: '% of a core', value };
    });
    const value = Math.round(((await countMessages()) - messagesBefore) / seconds);
    return [...rows, { name: `${name}: messages`, unit: 'per second', value }];
  } finally {
    child.kill();
  }
}
