import { LoadProcess } from '../load/load-process.js';
import type { Arrival, LoadPlan, LoadResult } from '../load/load-plan.js';
import { ensureFolder } from '../load/side.js';
import { startMetad } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const records = 10_000;
const turnSeconds = 5;
const outstanding = { kind: 'closed', outstanding: 4_096 } as const;

/** The workloads of the well-behaved tenant: a fixed rate, and a small closed loop. */
const DEMANDS: Readonly<Record<string, Arrival>> = {
  '1,000 a second': { kind: 'open', perSecond: 1_000, outstandingMax: 4_096 },
  '16 outstanding': { kind: 'closed', outstanding: 16 },
};

/** Quota for the flooding tenant, in commands per second on each of the three nodes. */
const commandsPerSecond = 300;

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
  const row = (name: string, unit: string, value: number): void => {
    rows.push({ name, unit, value: Math.round(value * 100) / 100 });
  };
  const admin = async (noun: string, verb: string, body: object): Promise<void> => {
    const reply = (await servers.admin('_any', noun, verb, body)) as { error?: unknown };
    if (reply.error !== undefined) throw new Error(JSON.stringify(reply.error));
  };
  /** Reports the fraction of its throughput that the well-behaved tenant keeps during a flood. */
  const beside = async (flood: string, name: string, alone: LoadResult): Promise<void> => {
    const flooding = run(bolt, { seconds: turnSeconds + 1 }, outstanding);
    const { perSecond, failed, unsent, latency } = await run(acme, {}, DEMANDS[name] as Arrival);
    row(`${name} beside ${flood}: kept`, 'ratio', perSecond / alone.perSecond);
    row(`${name} beside ${flood}: failed`, 'commands', failed + unsent);
    row(`${name} beside ${flood}: p99`, 'ms', latency.p99 / 1_000);
    row(`${flood} meanwhile`, 'commands/s', (await flooding).perSecond);
  };
  try {
    for (const load of loads) await run(load, { operation: 'insert' }, outstanding);
    const alone = new Map<string, LoadResult>();
    for (const [name, demand] of Object.entries(DEMANDS)) {
      const result = await run(acme, {}, demand);
      row(`${name} alone`, 'commands/s', result.perSecond);
      row(`${name} alone: p99`, 'ms', result.latency.p99 / 1_000);
      await beside('a flood', name, result);
      alone.set(name, result);
    }
    await admin('cluster', 'raise', {});
    await admin('quota', 'set', { namespace: 'bolt', quota: { commandsPerSecond } });
    for (const [name, result] of alone) await beside('a bounded flood', name, result);
    const note =
      'commands of one namespace, alone and beside another with 4,096 outstanding; bounded: by ' +
      `a quota of ${commandsPerSecond} a second on each node`;
    return { what: 'tenants', machine: describeMachine(), note, rows };
  } finally {
    for (const load of loads) await load.stop();
    await servers.stop();
  }
}
