import { MetadClient } from '@metad/client';
import pg from 'pg';
import { measure, outstanding, type Rate } from '../client/look-ups.js';
import { cpuByComponent } from '../load/cpu-breakdown.js';
import { median } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { nodeNameOfRecord } from '../peers/metad/client.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { namespace } from '../peers/metad/records.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';

const limit = 50;
const quickForm = { records: 60_000, turns: 2 };
const fullForm = { records: 100_000, turns: 7 };

type Call = () => Promise<unknown>;

/** Compares indexed list queries through the client library with a plain `pg` SELECT. */
export async function lists(options: VersusOptions): Promise<FigureReport> {
  const { records, turns } = options.quick ? quickForm : fullForm;
  let servers: MetadServers | null = null;
  const side = await SystemUnderTest.start('metad', options.directory, async (directory) => {
    return (servers = await startMetad({ ...options, projections: true, directory }));
  });
  const { natsUrl, databaseUrl, schema } = servers as unknown as MetadServers;
  const client = await MetadClient.connect({ namespace, servers: natsUrl });
  const pool = new pg.Pool({ connectionString: databaseUrl ?? '' });
  try {
    const arrival = { kind: 'closed', outstanding: 256 } as const;
    const plan = { operation: 'insert', arrival, records, valueBytes: 256 } as const;
    await side.run({ ...plan, seconds: 0, warmupSeconds: 0 });
    await side.servers.settled?.();
    let asked = 0;
    const text =
      `SELECT * FROM ${schema}.item WHERE namespace = $1 AND node = $2 ` +
      `ORDER BY tenant_id, resource_id LIMIT ${limit}`;
    const byClient =
      (consistency: 'any' | 'linearizable'): Call =>
      async () => {
        const params = { node: nodeNameOfRecord((asked += 1)) };
        full((await client.query('ListItems', params, { limit, consistency })).items);
      };
    const ask: Readonly<Record<string, Call>> = {
      'a bare select': async () => {
        const values = [namespace, nodeNameOfRecord((asked += 1))];
        full((await pool.query({ name: 'list', text, values })).rows);
      },
      'the client, any': byClient('any'),
      'the client, linearizable': byClient('linearizable'),
    };
    const rates = await inTurns(ask, turns);
    const cpu: Figure[] = [];
    for (const name of ['a bare select', 'the client, any']) {
      const call = ask[name] as Call;
      const before = asked;
      const used = await cpuByComponent(side.servers, () => measure(call));
      cpu.push(...used.figures(name, asked - before));
    }
    const note = `${outstanding} outstanding, ${limit} of ${records} rows each; medians of turns`;
    return { what: 'lists', machine: describeMachine(), note, rows: [...figuresOf(rates), ...cpu] };
  } finally {
    await client.close();
    await pool.end();
    await side.stop();
  }
}

function full(rows: readonly unknown[] = []): void {
  if (rows.length !== limit) throw new Error(`expected ${limit} rows, got ${rows.length}`);
}

async function inTurns(ask: Readonly<Record<string, Call>>, count: number) {
  const rates = new Map<string, Rate[]>(Object.keys(ask).map((name) => [name, []]));
  for (let turn = 0; turn < count; turn += 1) {
    for (const [name, call] of Object.entries(ask)) {
      const rate = await measure(call);
      rates.get(name)?.push(rate);
      console.log(`  ${name}: ${rate.perSecond}/s`);
    }
  }
  return rates;
}

function figuresOf(rates: ReadonlyMap<string, readonly Rate[]>): FigureReport['rows'] {
  const [[, bare], ...others] = [...rates] as [[string, Rate[]], ...[string, Rate[]][]];
  const rows = [...rates].map(([name, all]) => ({
    name,
    unit: 'lists/s',
    value: median(all.map(({ perSecond }) => perSecond)),
  }));
  for (const [name, all] of others) {
    const ratios = all.map(({ perSecond }, at) => perSecond / (bare[at]?.perSecond ?? 0));
    const value = Math.round(median(ratios) * 100) / 100;
    rows.push({ name: `${name}, of a bare select`, unit: 'times', value });
  }
  return rows;
}
