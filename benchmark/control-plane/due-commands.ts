import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import type { NodeReport } from '@metad/contract/node-report';
import { eventually } from '../../test/cluster/process/child.js';
import { median } from '../load/rounds.js';
import type { VersusOptions } from '../measures/versus.js';
import { raiseQuota, startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { fillInBatches, sumOfTerms } from './filled-kinds.js';

const PAUSE_METRIC = /^metad_event_loop_delay_max_seconds\S* (\S+)$/m;
const idleSamples = 50;

const time = { type: 'time', optional: true } as const;
const TIMER = {
  kind: 'timer',
  about: 'A record with a deadline',
  key: ['name'],
  fields: { deadline: time, firedAt: time },
  commands: {
    Fire: { at: 'self.deadline', set: { deadline: null, firedAt: 'now' }, event: 'Fired' },
  },
} as const;

/** Measures the lateness of due commands, on an idle cluster and beside a backlog in the same partition. */
export async function dueCommands(options: VersusOptions): Promise<FigureReport> {
  const records = options.quick ? 50_000 : 1_000_000;
  const servers = await startMetad({ ...options, partitions: 1 });
  const quiet = await MetadClient.connect({
    servers: servers.natsUrl,
    namespace: 'quiet',
    timeoutMs: 60_000,
  });
  try {
    await quiet.admin('kind.apply', { written: TIMER });
    const idle: number[] = [];
    while (idle.length < idleSamples) idle.push(await measureLateness(quiet));
    const rows: Figure[] = [
      { name: 'idle: median lateness', unit: 'ms', value: median(idle) },
      ...(await measureBacklog(servers, quiet, records)),
    ];
    return { what: 'due-commands', machine: describeMachine(), note: `${records} records`, rows };
  } finally {
    await quiet.close();
    await servers.stop();
  }
}

/** Returns the time from a record's deadline to the entry of its command. */
async function measureLateness(metad: MetadClient): Promise<number> {
  const deadline = Date.now() + 200 + Math.floor(Math.random() * 100);
  await metad.command<string>('PutTimer', {
    name: 'one',
    deadline: new Date(deadline).toISOString(),
  });
  await sleep(deadline - Date.now());
  const read = async (): Promise<unknown> => (await metad.kind(TIMER).get('one')).data.firedAt;
  return Date.parse(String(await eventually('the command', read, 60_000, 50))) - deadline;
}

async function measureBacklog(
  servers: MetadServers,
  quiet: MetadClient,
  records: number,
): Promise<Figure[]> {
  const busy = quiet.in('busy');
  await raiseQuota(servers, 'busy', records);
  await quiet.admin('cluster.pause-writes', { due: true });
  const deadline = new Date().toISOString();
  await fillInBatches(busy, 'PutTimer', records, (batch, at) => ({
    name: `t${batch}-${at}`,
    deadline,
  }));
  await servers.settled?.();
  const terms = await sumOfTerms(servers);
  const startedAt = performance.now();
  await quiet.admin('cluster.resume-writes', { due: true });
  const countWaiting = async (): Promise<number> => {
    const reports = servers.nodes.map(({ name }) => servers.admin(name, 'node', 'report'));
    const all = (await Promise.all(reports)) as NodeReport[];
    return all.reduce(
      (sum, { facts }) => sum + (facts.due?.waiting ?? 0) + (facts.due?.failing ?? 0),
      0,
    );
  };
  // The leader reads all records once after a pause, as it does after an election.
  await eventually('the backlog', async () => (await countWaiting()) > 0, 60_000, 100);
  const [lateness, pauses]: [number[], number[]] = [[], []];
  do {
    lateness.push(await measureLateness(quiet));
    pauses.push(...(await readPauses(servers)));
  } while ((await countWaiting()) > 0);
  const seconds = (performance.now() - startedAt) / 1_000;
  await servers.settled?.();
  const { items } = await busy.query<string>('ListTimers', { deadline: { absent: false } });
  assert.deepEqual([items, await sumOfTerms(servers)], [[], terms]);
  return [
    { name: 'backlog: duration', unit: 's', value: seconds },
    { name: 'backlog: rate', unit: 'per second', value: records / seconds },
    { name: 'backlog: greatest lateness', unit: 'ms', value: Math.max(...lateness) },
    { name: 'backlog: longest pause', unit: 'ms', value: Math.max(...pauses) },
  ];
}

/** The metric covers between one and two seconds. */
const readPauses = ({ nodes }: MetadServers): Promise<number[]> =>
  Promise.all(
    nodes.map(async ({ options }) => {
      const text = await (await fetch(`http://127.0.0.1:${options.httpPort}/metrics`)).text();
      return 1_000 * Number(PAUSE_METRIC.exec(text)?.[1]);
    }),
  );
