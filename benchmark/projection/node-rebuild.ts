import { setTimeout as sleep } from 'node:timers/promises';
import { asLogIndex, asLogTime, asPartitionId } from '@metad/foundation';
import { loadKeyHashFunction } from '@metad/contract';
import { PgDatabase } from '@metad/projection';
import type { MetadServers } from '../peers/metad/servers.js';
import { partitionOfRecord, nodeNameOfRecord, tenantOf, tenants } from '../peers/metad/client.js';
import { namespace } from '../peers/metad/records.js';
import { bareLoop, type PlacedRecord } from './bare-loop.js';

interface Job {
  readonly state: string;
  readonly report: { readonly equalsLive?: boolean | null } | null;
}

const pollIntervalMs = 250;

/**
 * Rebuilds a projection on node n1, and waits for the end of the job. Returns the
 * milliseconds until queries used the new table, which includes its indexes and its verification.
 */
export async function rebuildInNode(servers: MetadServers, name = 'resource'): Promise<number> {
  const startedAt = Date.now();
  const body = { name, activate: true };
  const { jobId } = (await servers.admin('n1', 'projection', 'rebuild', body)) as { jobId: string };
  let job: Job;
  do {
    await sleep(pollIntervalMs);
    job = (await servers.admin('n1', 'job', 'show', { jobId })) as Job;
  } while (job.state === 'running');
  if (job.report?.equalsLive !== true)
    throw new Error(`the rebuild did not reproduce the table: ${JSON.stringify(job)}`);
  const { rows } = await withDatabase(servers, (database) =>
    database.run<{ activated_at: Date }>({
      text: `SELECT activated_at FROM projection_version
        WHERE projection = $1 AND state = 'live'`,
      values: [name],
    }),
  );
  return Number(rows[0]?.activated_at) - startedAt;
}

/**
 * Writes a rebuild's rows to the node's database in a plain loop. Returns the milliseconds taken.
 */
export async function timeBaselineUpserts(
  servers: MetadServers,
  records: number,
  partitions: number,
): Promise<number> {
  await loadKeyHashFunction();
  return withDatabase(servers, (database) => bareLoop(database, recordsLike(records, partitions)));
}

async function withDatabase<T>(
  { databaseUrl, schema }: MetadServers,
  work: (database: PgDatabase) => Promise<T>,
): Promise<T> {
  const database = new PgDatabase({
    url: databaseUrl ?? '',
    schema,
    connectionsMax: 1,
    statementTimeoutMs: 60_000,
    applicationName: 'metad benchmark',
  });
  try {
    return await work(database);
  } finally {
    await database.close();
  }
}

/**
 * Generates records like those of the load generator, in partition order as a rebuild reads them.
 */
function* recordsLike(count: number, partitions: number): Iterable<PlacedRecord> {
  const owners = Array.from({ length: tenants }, (_, at) =>
    partitionOfRecord(at, partitions, 'resource'),
  );
  const time = asLogTime(1_790_000_000_000);
  for (const partition of new Set(owners)) {
    for (let record = 0; record < count; record += 1) {
      if (owners[record % tenants] !== partition) continue;
      const [tenantId, resourceId] = [tenantOf(record), `r${record}`];
      const labels = { value: String(record).padEnd(256, 'v') };
      yield {
        partition: asPartitionId(partition),
        record: {
          kind: 'resource',
          namespace,
          key: `${tenantId}/${resourceId}`,
          version: 1,
          value: { tenantId, resourceId, node: nodeNameOfRecord(record), labels },
          index: asLogIndex(1),
          createdAt: time,
          updatedAt: time,
          ownership: null,
          lease: null,
        },
      };
    }
  }
}
