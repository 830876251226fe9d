import { fork, type ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import type { Build } from '../../test/cluster/process/release-builds.js';
import type { CallerCounts, CallerOperation, CallerRequest } from '../client/caller-process.js';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import { namespace } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { CannotStart } from '../peers/packages.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { buildsToCompare } from './baseline/builds.js';
import type { VersusOptions } from './versus.js';

const OPERATIONS: readonly CallerOperation[] = [
  'writes',
  'transactions',
  'lookups',
  'lists',
  'snapshots',
];
const releaseOfOldClient = '0.6';
const clientCount = 4;
const normalCallers = 200;
/** The largest excess has two phases, because its onset and its steady state differ. */
const EXCESS = [
  ['2000 callers', 2_000],
  ['20000 callers, onset', 20_000],
  ['20000 callers', 20_000],
] as const;
/** The number of records that a snapshot contains. */
const tenantCount = 200;
/**
 * The rate of transactions rises for 20 s while the nodes compile their code. After a shorter warm-up,
 * the normal rate would be too low, and the ratios to it too high.
 */
const SECONDS = { warmUp: 20, normal: 5, excess: 10, recovery: 5 };

interface Phase extends CallerCounts {
  readonly perSecond: number;
}

interface Round {
  /** The completed rate with the normal number of callers, before the excess. */
  readonly rate: number;
  /** The rates in each phase of the excess and afterwards, relative to `rate`. */
  readonly ratios: readonly number[];
}

/**
 * Measures how the completed rate changes when far more callers wait than the cluster can serve.
 *
 * Four Node clients with `timeoutMs: 60000` have 200 callers in all, measured for 5 s after a warm-
 * up, then 2,000 for 10 s, 20,000 for 20 s, and then 200 again, measured from 5 s later. Each
 * caller waits for its call, and each client also holds a lock with the default time to live. The
 * namespace is spread, and the leaders are apart. The clients share the cores with the cluster. The
 * excess is repeated three times. Each rate is relative to that before its excess, and the figures
 * are medians. The client of 0.6 sends all calls at once and repeats those that wait for 2.5 s,
 * which takes CPU time from the nodes. Snapshots with 20,000 callers exceed the quota `watches`
 * sixfold, and that client repeats each refused request within seconds.
 */
export async function overload(options: VersusOptions, selected: string): Promise<FigureReport> {
  const operations = OPERATIONS.filter((operation) => selected === '' || selected === operation);
  if (operations.length === 0) {
    throw new CannotStart(`overload has no operation ${selected}; use ${OPERATIONS.join(', ')}`);
  }
  const { current, baseline } = await buildsToCompare(releaseOfOldClient);
  const clients = { 'this client': current, [`client of ${releaseOfOldClient}`]: baseline };
  const rows: Figure[] = [];
  for (const operation of operations) {
    for (const [client, build] of Object.entries(clients)) {
      const label = `${operation}, ${client}`;
      const directory = ensureFolder(options, `${operation}-${rows.length}`);
      // Leaders that are kept apart do not move with the load, so every change of a leader is an election.
      const environment = { METAD_LEADERS: 'apart' };
      const projections = operation === 'lists';
      const servers = await startMetad({ ...options, projections, directory, environment });
      try {
        console.log(label);
        const figures = await measureOverload(servers, operation, build, options.rounds ?? 3);
        rows.push(...figures.map((row) => ({ ...row, name: `${label}: ${row.name}` })));
      } finally {
        await servers.stop();
      }
    }
  }
  return { what: 'overload', machine: describeMachine(), note: `${clientCount} clients`, rows };
}

async function measureOverload(
  servers: MetadServers,
  operation: CallerOperation,
  { client }: Build,
  roundCount: number,
): Promise<Figure[]> {
  await placeTenants(servers);
  const program = new URL('../client/caller-process.js', import.meta.url);
  const children = Array.from({ length: clientCount }, (_, at) =>
    fork(program, [servers.natsUrl, client, operation, `c${at}`, `${tenantCount}`]),
  );
  try {
    await Promise.all(children.map(nextMessage));
    const run = (callers: number, seconds: number, skipped = 0): Promise<Phase> =>
      runPhase(children, callers, seconds, skipped);
    let { lostLocks } = await run(normalCallers, SECONDS.warmUp);
    const termsBefore = await sumOfTerms(servers);
    const rounds: Round[] = [];
    while (rounds.length < roundCount) {
      const before = await run(normalCallers, SECONDS.normal);
      const later: Phase[] = [];
      for (const [, callers] of EXCESS) later.push(await run(callers, SECONDS.excess));
      later.push(await run(normalCallers, SECONDS.normal, SECONDS.recovery));
      for (const phase of [before, ...later]) lostLocks += phase.lostLocks;
      const rate = before.perSecond;
      rounds.push({ rate, ratios: later.map(({ perSecond }) => perSecond / rate) });
    }
    const normalRate = Math.round(median(rounds.map(({ rate }) => rate)));
    const ratio = (name: string, at: number): Figure => ({
      name,
      unit: 'ratio',
      value: Number(median(rounds.map(({ ratios }) => ratios[at] as number)).toFixed(2)),
    });
    return [
      { name: `${normalCallers} callers`, unit: 'per second', value: normalRate },
      ...[...EXCESS.map(([name]) => name), 'afterwards'].map(ratio),
      { name: 'lost locks', unit: 'locks', value: lostLocks },
      { name: 'elections', unit: 'terms', value: (await sumOfTerms(servers)) - termsBefore },
    ];
  } finally {
    for (const child of children) child.kill();
  }
}

async function runPhase(
  children: readonly ChildProcess[],
  callers: number,
  seconds: number,
  skippedSeconds: number,
): Promise<Phase> {
  const started = await askAll(children, { callers: callers / children.length });
  await sleep(skippedSeconds * 1_000);
  const skipped = skippedSeconds > 0 ? await askAll(children, 'count') : null;
  const startedAt = performance.now();
  await sleep(seconds * 1_000);
  const counts = await askAll(children, 'count');
  const perSecond = (counts.completed / (performance.now() - startedAt)) * 1_000;
  const lostLocks = started.lostLocks + (skipped?.lostLocks ?? 0) + counts.lostLocks;
  const retriesPerCall = (counts.retries / counts.completed).toFixed(2);
  console.log(
    `  ${callers} callers: ${perSecond.toFixed(0)} per second, ${retriesPerCall} retries per call, ` +
      `${counts.failed} failed, ${lostLocks} locks lost`,
  );
  return { ...counts, perSecond, lostLocks };
}

async function askAll(
  children: readonly ChildProcess[],
  request: CallerRequest,
): Promise<CallerCounts> {
  const replies = await Promise.all(
    children.map(async (child) => {
      child.send(request);
      return (await nextMessage(child)) as CallerCounts;
    }),
  );
  const sum = (name: keyof CallerCounts): number =>
    replies.reduce((total, reply) => total + reply[name], 0);
  return {
    completed: sum('completed'),
    failed: sum('failed'),
    retries: sum('retries'),
    lostLocks: sum('lostLocks'),
  };
}

function nextMessage(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(new Error('a process of callers has ended'));
    if (!child.connected) return fail();
    child.once('exit', fail).once('message', (message) => {
      child.off('exit', fail);
      resolve(message);
    });
  });
}

async function placeTenants({ natsUrl }: MetadServers): Promise<void> {
  const client = await MetadClient.connect({ servers: natsUrl, namespace });
  const place = (_: unknown, at: number): Promise<unknown> =>
    client.command('PlaceTenant', { tenantId: `tenant-${at}`, cell: 'listed' });
  await Promise.all(Array.from({ length: tenantCount }, place)).finally(() => client.close());
}

async function sumOfTerms(servers: MetadServers): Promise<number> {
  const reply = await servers.admin('n1', 'partition', 'describe');
  return (reply as { items: { term: number }[] }).items.reduce((sum, { term }) => sum + term, 0);
}
