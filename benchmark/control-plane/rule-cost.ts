import { MetadClient } from '@metad/client';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { declarations, namespace } from '../peers/metad/records.js';
import { LAYOUTS, startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { createPlans, TARGET } from './filled-kinds.js';
import { insertRecords } from './load.js';

const KINDS = ['item', 'named', 'licensee'] as const;
/** The first turn only warms the nodes up. */
const turns = 6;

/**
 * Compares the servers' CPU time for a put with a unique value or a new reference with a plain
 * put's.
 *
 * The result is the servers' CPU time for a plain put of a new record, divided by that for a put
 * with the rule. It is the median of five turns of 4,000 puts, without tables.
 */
export async function ruleCost(options: VersusOptions): Promise<FigureReport> {
  const putsPerTurn = options.quick ? 300 : 4_000;
  const rows: Figure[] = [];
  for (const [name, layout] of Object.entries(LAYOUTS)) {
    const directory = ensureFolder(options, name);
    const servers = await startMetad({ ...options, ...layout, projections: false, directory });
    const ratios = await measure(servers, putsPerTurn).finally(() => servers.stop());
    for (const [rule, value] of Object.entries(ratios))
      rows.push({ name: `${name}: ${rule}`, unit: 'ratio', value: Number(value.toFixed(2)) });
  }
  const note = `${turns - 1} turns of ${putsPerTurn} new records`;
  return { what: 'rule-cost', machine: describeMachine(), note, rows };
}

async function measure(servers: MetadServers, puts: number): Promise<Record<string, number>> {
  const metad = await MetadClient.connect({ servers: servers.natsUrl, namespace });
  try {
    for (const written of [TARGET, declarations.named, declarations.licensee])
      await metad.admin('kind.apply', { written });
    await createPlans(metad, turns * puts);
  } finally {
    await metad.close();
  }
  const rounds: Record<(typeof KINDS)[number], number>[] = [];
  for (let turn = 0; turn < turns; turn += 1) {
    const cpuSeconds = { item: 0, named: 0, licensee: 0 };
    for (const kind of turn % 2 === 0 ? KINDS : KINDS.toReversed()) {
      const { seconds, cores } = await insertRecords(servers, kind, turn * puts, puts);
      cpuSeconds[kind] = seconds * cores.servers;
    }
    if (turn > 0) rounds.push(cpuSeconds);
  }
  return {
    'unique value': median(rounds.map(({ item, named }) => item / named)),
    'new reference': median(rounds.map(({ item, licensee }) => item / licensee)),
  };
}
