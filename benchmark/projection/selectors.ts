import { MetadClient } from '@metad/client';
import pg from 'pg';
import { median } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { namespace } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';

const limit = 50;
const quickForm = { records: 6_000, turns: 20 };
const fullForm = { records: 300_000, turns: 200 };
const minuteMs = 60_000;

/** Each of `many`, `some` and `few` is stored both as an indexed field and as a label. */
const declaration = {
  kind: 'sample',
  about: 'A record that selectors and ranges can find',
  key: ['group', 'name'],
  fields: {
    many: { type: 'text' },
    some: { type: 'text' },
    few: { type: 'text' },
    notAfter: { type: 'time' },
    labels: { type: 'labels' },
  },
  indexes: ['many', 'some', 'few', 'notAfter', 'labels'],
};

const timeOf = (record: number): string =>
  new Date(Date.UTC(2027, 0) + record * minuteMs).toISOString();

/** Builds the parameters of a query for one turn, so that successive turns read other records. */
type Params = (turn: number) => Readonly<Record<string, unknown>>;

/** Returns each measured query with the equality query that it is compared with. */
function comparisons(records: number): Readonly<Record<string, readonly [Params, Params]>> {
  // Sorting by the filtered field changes no page, but makes the table answer instead of the node's memory.
  const many: Params = (turn) => ({ many: `v${turn % 4}`, sort: 'many' });
  const some: Params = (turn) => ({ some: `v${turn % 100}`, sort: 'some' });
  const few: Params = (turn) => ({ few: `v${turn % 100}`, sort: 'few' });
  const others = (turn: number): string => [1, 2, 3].map((n) => `v${(turn + n) % 4}`).join(',');
  const range =
    (size: number): Params =>
    (turn) => {
      const first = (turn * 7_919) % (records - size);
      return { notAfter: { gte: timeOf(first), lt: timeOf(first + size) } };
    };
  return {
    'selector =, 25% match': [(turn) => ({ selector: `many=v${turn % 4}` }), many],
    'selector notin, 25% match': [(turn) => ({ selector: `many notin (${others(turn)})` }), many],
    'selector =, 1% match': [(turn) => ({ selector: `some=v${turn % 100}` }), some],
    'selector =, 60 match': [(turn) => ({ selector: `few=v${turn % 100}` }), few],
    'selector in, 60 match': [(turn) => ({ selector: `few in (v${turn % 100},none)` }), few],
    'range, 25% match': [range(records / 4), many],
    'range, 1% match': [range(records / 100), some],
    'range, 60 match': [range(60), few],
    'sort, descending': [() => ({ sort: '-notAfter' }), many],
  };
}

/** Compares the latency of selectors, ranges and sorting with that of equality on an indexed field. */
export async function selectors(options: VersusOptions): Promise<FigureReport> {
  const { records, turns } = options.quick ? quickForm : fullForm;
  let servers: MetadServers | null = null;
  const side = await SystemUnderTest.start('metad', options.directory, async (directory) => {
    return (servers = await startMetad({
      ...options,
      projections: true,
      kind: 'resource',
      directory,
    }));
  });
  const running = servers as unknown as MetadServers;
  const client = await MetadClient.connect({ namespace, servers: running.natsUrl });
  const pool = new pg.Pool({ connectionString: running.databaseUrl ?? '' });
  try {
    await running.admin('n1', 'kind', 'apply', { written: declaration });
    await fill(client, records);
    await side.servers.settled?.();
    await client.query('ListSamples', {}, { limit });
    // Autovacuum would collect the statistics up to a minute later.
    await pool.query('VACUUM ANALYZE');
    const rows = await measureLatencies(client, records, turns);
    const note = `one query at a time, ${limit} of ${records} rows each; medians of ${turns} turns`;
    return { what: 'selectors', machine: describeMachine(), note, rows };
  } finally {
    await client.close();
    await pool.end();
    await side.stop();
  }
}

async function fill(client: MetadClient, records: number): Promise<void> {
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < records) {
      const n = next++;
      const labels = { many: `v${n % 4}`, some: `v${n % 100}`, few: `v${n % (records / 60)}` };
      // The number of groups is prime, so that the order of the keys is independent of the labels.
      const key = { group: `g${n % 2_999}`, name: `r${n}` };
      await client.command('PutSample', { ...key, ...labels, labels, notAfter: timeOf(n) });
    }
  };
  await Promise.all(Array.from({ length: 128 }, write));
}

async function measureLatencies(
  client: MetadClient,
  records: number,
  turns: number,
): Promise<FigureReport['rows']> {
  const timed = async (params: ReturnType<Params>): Promise<number> => {
    const startedAt = performance.now();
    const { items = [] } = await client.query('ListSamples', params, { limit });
    if (items.length !== limit) throw new Error(`expected ${limit} rows, got ${items.length}`);
    return performance.now() - startedAt;
  };
  const cases = Object.entries(comparisons(records)).map(([name, [query, equality]]) => {
    return { name, query, equality, queryMs: [] as number[], equalityMs: [] as number[] };
  });
  for (let turn = 0; turn < turns; turn += 1) {
    for (const { query, equality, queryMs, equalityMs } of cases) {
      queryMs.push(await timed(query(turn)));
      equalityMs.push(await timed(equality(turn)));
    }
  }
  const rounded = (value: number): number => Math.round(value * 100) / 100;
  return cases.flatMap(({ name, queryMs, equalityMs }) => [
    { name, unit: 'ms', value: rounded(median(queryMs)) },
    {
      name: `${name}, of equality`,
      unit: 'times',
      value: rounded(median(queryMs) / median(equalityMs)),
    },
  ]);
}
