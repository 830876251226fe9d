import { setTimeout as sleep } from 'node:timers/promises';
import { PgDatabase } from '@metad/projection';
import type { MetadServers } from '../peers/metad/servers.js';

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

export async function withDatabase<T>(
  { databaseUrl, schema }: MetadServers,
  work: (database: PgDatabase) => Promise<T>,
): Promise<T> {
  const database = new PgDatabase({
    url: databaseUrl ?? '',
    schema,
    connectionsMax: 1,
    statementTimeoutMs: 600_000,
    applicationName: 'metad benchmark',
  });
  try {
    return await work(database);
  } finally {
    await database.close();
  }
}
