import { LoadProcess } from '../load/load-process.js';
import type { Arrival, LoadPlan, LoadResult } from '../load/load-plan.js';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import { startMetad } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const records = 10_000;
const turnSeconds = 3;
const roundsDefault = 5;
const settleSeconds = 10;
const outstanding = { kind: 'closed', outstanding: 4_096 } as const;

/** The workloads of the well-behaved tenant: a fixed rate, and a small closed loop. */
const DEMANDS: Readonly<Record<string, Arrival>> = {
  '1,000 a second': { kind: 'open', perSecond: 1_000, outstandingMax: 4_096 },
  '16 outstanding': { kind: 'closed', outstanding: 16 },
};

/** Quota for the flooding tenant, in commands per second on each of the three nodes. */
const commandsPerSecond = 300;

/** The results of each tenant alone, and of both at the same time. */
type Round = Readonly<Record<'alone' | 'floodAlone' | 'beside' | 'flood', LoadResult>>;

/**
 * Measures one tenant's commands, alone and while another tenant keeps 4,096 commands in flight.
 */
export async function tenants(options: VersusOptions): Promise<FigureReport> {
  const directory = ensureFolder(options, 'metad');
  const servers = await startMetad({ ...options, projections: false, directory });
  const { address } = servers;
  const loads = await Promise.all(
    ['acme', 'bolt'].map((namespace) =>
      LoadProcess.start({ ...address, settings: { ...address.settings, namespace } }),
    ),
  );
  const [acme, bolt] = loads as [LoadProcess, LoadProcess];
  const run = (load: LoadProcess, plan: Partial<LoadPlan>, arrival: Arrival): Promise<LoadResult> =>
    load.run({
      operation: 'put',
      arrival,
      records,
      valueBytes: 256,
      seconds: turnSeconds,
      warmupSeconds: 1,
      serverPids: [],
      ...plan,
    });
  const rows: FigureReport['rows'][number][] = [];
  const admin = async (noun: string, verb: string, body: object): Promise<void> => {
    const reply = (await servers.admin('_any', noun, verb, body)) as { error?: unknown };
    if (reply.error !== undefined) throw new Error(JSON.stringify(reply.error));
  };
  /** Measures the well-behaved tenant alone and during a flood, in alternating rounds. */
  const compare = async (flood: string, name: string, demand: Arrival): Promise<void> => {
    const rounds: Round[] = [];
    while (rounds.length < (options.rounds ?? roundsDefault)) {
      const alone = await run(acme, {}, demand);
      // The warm-up of the flood outlasts the time for which the other tenant counts as active.
      const floodAlone = await run(bolt, { warmupSeconds: 1.5 }, outstanding);
      const flooding = run(bolt, {}, outstanding);
      const beside = await run(acme, {}, demand);
      rounds.push({ alone, floodAlone, beside, flood: await flooding });
    }
    const row = (what: string, unit: string, pick: (round: Round) => number): void => {
      const value = Math.round(median(rounds.map(pick)) * 100) / 100;
      rows.push({ name: `${name} beside ${flood}: ${what}`, unit, value });
    };
    row('kept', 'ratio', ({ beside, alone }) => beside.perSecond / alone.perSecond);
    row('failed', 'commands', ({ beside }) => beside.failed + beside.unsent);
    row('p99', 'ms', ({ beside }) => beside.latency.p99 / 1_000);
    row('both, of the flood alone', 'ratio', (round) => {
      return (round.beside.perSecond + round.flood.perSecond) / round.floodAlone.perSecond;
    });
  };
  try {
    for (const load of loads) await run(load, { operation: 'insert' }, outstanding);
    await run(bolt, { seconds: settleSeconds }, outstanding);
    for (const [name, demand] of Object.entries(DEMANDS)) await compare('a flood', name, demand);
    await admin('cluster', 'raise', {});
    await admin('quota', 'set', { namespace: 'bolt', quota: { commandsPerSecond } });
    for (const [name, demand] of Object.entries(DEMANDS)) {
      await compare('a bounded flood', name, demand);
    }
    const note =
      'commands of one namespace, alone and beside another with 4,096 outstanding; bounded: by ' +
      `a quota of ${commandsPerSecond} a second on each node`;
    return { what: 'tenants', machine: describeMachine(), note, rows };
  } finally {
    for (const load of loads) await load.stop();
    await servers.stop();
  }
}
