import pg from 'pg';
import { checkWatch } from '../check/watches.js';
import { eventually } from '../process/child.js';
import type { Cluster } from '../topology/cluster.js';
import type { WatchedChange, WatchWorkload } from '../workload/watch-workload.js';

const catchUpMsMax = 60_000;

/** Compares every watch with the history table, which must already have been checked. */
export async function checkWatches(
  cluster: Cluster,
  { namespace, logs, filtered }: WatchWorkload,
): Promise<string[]> {
  const expected = await readHistory(cluster, namespace);
  const passing = (): WatchedChange[] => logs[0].changes.filter((one) => one.passesFilter);
  const haveCaughtUp = async (): Promise<boolean> =>
    logs.every(({ changes }) => changes.length >= expected.length) &&
    filtered.changes.length >= passing().length;
  // After a timeout, the comparison names the first change that is missing.
  await eventually('the watches to catch up', haveCaughtUp, catchUpMsMax).catch(() => undefined);
  return [...logs.flatMap((log) => checkWatch(log, expected)), ...checkWatch(filtered, passing())];
}

async function readHistory(cluster: Cluster, namespace: string): Promise<WatchedChange[]> {
  const client = new pg.Client({ connectionString: cluster.database.url });
  await client.connect();
  try {
    const { rows } = await client.query<WatchedChange>(
      `select partition, valid_from_index::integer as index, kind, record_id as id
        from ${cluster.schemaOf(0)}.history where namespace = $1 order by valid_from_index, step`,
      [namespace],
    );
    return rows;
  } finally {
    await client.end();
  }
}
