import { join } from 'node:path';
import { PostgresServer } from '../../test/cluster/process/postgres-server.js';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { declarations } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { connectBackEnd, createRecord, INBOX_PREFIXES } from './clients.js';
import { measureCreations } from './creations.js';
import { measureIdleEntries } from './idle-back-end.js';

const FULL = { customers: 10_000, records: 50_000, idleSeconds: 30 };
const QUICK = { customers: 1_500, records: 2_000, idleSeconds: 5 };
type Size = typeof FULL;
const databasePort = 20535;

/** Measures a back end that serves many customers, each in its own gathered namespace. */
export async function customers(options: VersusOptions): Promise<FigureReport> {
  const size = options.quick ? QUICK : FULL;
  const rows = await withCluster(options, 'gathered', async (gathered) => [
    ...(await withCluster(options, 'spread', (spread) => measureCreations(spread, gathered, size))),
    ...(await measureBackEnd(options, gathered, size)),
  ]);
  const note = `${size.records} records of ${size.customers} customers; three nodes without tables`;
  return { what: 'customers', machine: describeMachine(), note, rows };
}

async function withCluster(
  options: VersusOptions,
  layout: 'gathered' | 'spread',
  measure: (servers: MetadServers) => Promise<Figure[]>,
): Promise<Figure[]> {
  const servers = await startMetad({
    ...options,
    isSpread: layout === 'spread',
    place: layout === 'gathered' ? 0 : 1,
    directory: ensureFolder(options, layout),
    projections: false,
    environment: { METAD_INBOX_PREFIX: '_INBOX.{namespace}' },
  });
  try {
    return await measure(servers);
  } finally {
    await servers.stop();
  }
}

/** The back end serves the records of the kind `workload`, which the bursts give to all customers. */
async function measureBackEnd(
  options: VersusOptions,
  servers: MetadServers,
  size: Size,
): Promise<Figure[]> {
  const directory = join(options.directory, 'pg');
  const database = await PostgresServer.start({ directory, port: databasePort });
  const measureIdle = async (subject: string, count: number): Promise<Figure> => ({
    name: `idle with ${subject}`,
    unit: 'entries/s',
    value: await measureIdleEntries(servers, database.url, count, size.idleSeconds),
  });
  try {
    const metad = await connectBackEnd(servers, INBOX_PREFIXES['one inbox']);
    await metad.admin('kind.apply', { written: declarations.workload });
    await createRecord(metad.in('c0-0'), 'PutWorkload', 't', 'first');
    await metad.close();
    return [
      await measureIdle('one customer', 1),
      ...(await measureBursts(servers, size)),
      await measureIdle('all customers', size.customers),
    ];
  } finally {
    await database.stop();
  }
}

/** Sends one command to each customer at once, with each kind of login. */
async function measureBursts(servers: MetadServers, size: Size): Promise<Figure[]> {
  const rows: Figure[] = [];
  for (const [record, [login, prefix]] of Object.entries(INBOX_PREFIXES).entries()) {
    const metad = await connectBackEnd(servers, prefix);
    const startedAt = performance.now();
    const calls = await Promise.allSettled(
      Array.from({ length: size.customers }, (_, at) =>
        createRecord(metad.in(`c${at}-0`), 'PutWorkload', 't', `r${record}`),
      ),
    );
    const seconds = Math.round((performance.now() - startedAt) / 100) / 10;
    const answered = calls.filter(({ status }) => status === 'fulfilled').length;
    rows.push(
      { name: `${login}: answered`, unit: 'calls', value: answered },
      {
        name: `${login}: attempts without a reply`,
        unit: 'attempts',
        value: metad.statistics().timeouts,
      },
      { name: `${login}: burst`, unit: 's', value: seconds },
    );
    await metad.close();
  }
  return rows;
}
