import assert from 'node:assert/strict';
import { MetadClient } from '@metad/client';
import { sumOfTerms } from '../control-plane/filled-kinds.js';
import { LoadProcess } from '../load/load-process.js';
import type { LoadPlan, LoadResult } from '../load/load-plan.js';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import { startMetad } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const callers = 32;
/** The most that the work limits of a record and of a batch permit for the check below. */
const [hostsPerRecord, recordsPerBatch] = [174, 3];
const roundsDefault = 3;

const GATEWAY = {
  kind: 'gateway',
  about: 'Gateways with distinct host names',
  key: ['site', 'name'],
  fields: { hosts: { type: 'list', of: { type: 'text' }, max: 1_024 } },
  checks: { distinct: { rule: 'self.hosts.all(a, self.hosts.exists_one(b, a == b))' } },
};

const PLAN: LoadPlan = {
  operation: 'put',
  arrival: { kind: 'closed', outstanding: 16 },
  records: 2_000,
  valueBytes: 256,
  seconds: 4,
  warmupSeconds: 1,
  serverPids: [],
};

interface Turn {
  readonly alone: LoadResult;
  readonly beside: LoadResult;
  readonly batchesPerSecond: number;
}

/** Measures one tenant's commands, alone and while another sends the costliest permitted checks. */
export async function tenantsBesideChecks(options: VersusOptions): Promise<FigureReport> {
  const directory = ensureFolder(options, 'metad');
  const servers = await startMetad({ ...options, projections: false, directory });
  const { address } = servers;
  const settings = { ...address.settings, namespace: 'acme' };
  const acme = await LoadProcess.start({ ...address, settings });
  const bolt = await MetadClient.connect({ servers: servers.natsUrl, namespace: 'bolt' });
  try {
    await bolt.admin('kind.apply', { written: GATEWAY });
    await acme.run({ ...PLAN, operation: 'insert' });
    await sendBatch(bolt, 0, false);
    await acme.run(PLAN);
    const termsBefore = await sumOfTerms(servers);
    const turns = { batches: [] as Turn[], 'dry runs': [] as Turn[] };
    for (let round = 0; round < (options.rounds ?? roundsDefault); round += 1) {
      const alone = await acme.run(PLAN);
      turns.batches.push({ alone, ...(await runBesideFlood(acme, bolt, false)) });
      turns['dry runs'].push({ alone, ...(await runBesideFlood(acme, bolt, true)) });
    }
    const rows = Object.entries(turns).flatMap(([flood, all]) => figuresOf(flood, all));
    rows.push({ name: 'elections', unit: '', value: (await sumOfTerms(servers)) - termsBefore });
    const note = `16 outstanding commands, alone and beside ${callers} callers with costly checks`;
    return { what: 'tenants-checks', machine: describeMachine(), note, rows };
  } finally {
    await bolt.close();
    await acme.stop();
    await servers.stop();
  }
}

let serial = 0;

/** Every batch changes its records, because a put that changes nothing may skip the checks. */
function sendBatch(bolt: MetadClient, caller: number, dryRun: boolean): Promise<unknown> {
  serial += 1;
  const hosts = Array.from({ length: hostsPerRecord }, (_, at) => `h${at === 0 ? -serial : at}`);
  const commands = Array.from({ length: recordsPerBatch }, (_, at) => ({
    command: 'PutGateway',
    data: { site: `s${caller}`, name: `g${at}`, hosts },
  }));
  return bolt.command<string>('Batch', { commands }, { dryRun });
}

async function runBesideFlood(
  acme: LoadProcess,
  bolt: MetadClient,
  dryRun: boolean,
): Promise<Omit<Turn, 'alone'>> {
  let [isRunning, batches] = [true, 0];
  let lastError: unknown;
  const call = async (caller: number): Promise<void> => {
    while (isRunning) {
      // A batch may time out while it waits for its namespace's share.
      await sendBatch(bolt, caller, dryRun).then(
        () => (batches += 1),
        (error: unknown) => (lastError = error),
      );
    }
  };
  const flood = Promise.all(Array.from({ length: callers }, (_, caller) => call(caller)));
  const beside = await acme.run(PLAN).finally(() => (isRunning = false));
  const batchesPerSecond = batches / (PLAN.seconds + PLAN.warmupSeconds);
  await flood;
  assert(batches > 0, `no costly batch has succeeded: ${String(lastError)}`);
  return { beside, batchesPerSecond };
}

function figuresOf(flood: string, turns: readonly Turn[]): Figure[] {
  const figure = (what: string, unit: string, pick: (turn: Turn) => number): Figure => ({
    name: `beside ${flood}: ${what}`,
    unit,
    value: Math.round(median(turns.map(pick)) * 100) / 100,
  });
  return [
    figure('kept', 'ratio', ({ beside, alone }) => beside.perSecond / alone.perSecond),
    figure('failed', 'commands', ({ beside }) => beside.failed),
    figure('p99', 'ms', ({ beside }) => beside.latency.p99 / 1_000),
    figure('costly batches', 'per second', ({ batchesPerSecond }) => batchesPerSecond),
  ];
}
