import { PeriodicTask, type Clock, type PartitionId } from '@metad/foundation';
import type { ProjectionProcessor } from '../processor/projection-processor.js';
import type { SqlDatabase } from '../postgres/sql-database.js';
import type { RemoteLagMonitor } from '../shared/remote-lag-monitor.js';

interface FreshnessPorts {
  readonly database: SqlDatabase;
  readonly processor: ProjectionProcessor;
  readonly remoteLag: RemoteLagMonitor;
  readonly clock: Clock;
  partitions(): readonly PartitionId[];
  /** Returns the partition's leader, or null if there is none or this node cannot reach it. */
  leaderOf(partition: PartitionId): string | null;
  onTrouble(reason: string, error: unknown): void;
}

const reportIntervalMs = 1_000;

/**
 * Starts a task that updates the table `projection_freshness` once per second with the time up to
 * which each projection is up to date. Clients that query PostgreSQL directly read that table to
 * learn the lag. The task also runs while there are no changes, so that idle tables do not look
 * stale. Each run first measures the lag in the partitions that have no local replica.
 */
export function startProjectionLagReporting(ports: FreshnessPorts): PeriodicTask {
  const rounds = new PeriodicTask(
    ports.clock,
    reportIntervalMs,
    () => recordFreshness(ports),
    (error) => ports.onTrouble('failed to record the freshness of the projection tables', error),
  );
  rounds.start();
  return rounds;
}

/**
 * Records in the database, for each projection, the time up to which its tables are current.
 *
 * Records nothing while any partition has no leader, because this node may then be missing log
 * entries. Skips a projection if its checkpoints in the database are behind those that this node
 * wrote, because the database may have lost commits.
 */
async function recordFreshness(ports: FreshnessPorts): Promise<void> {
  const { database, processor, remoteLag, clock } = ports;
  await remoteLag.measure();
  const isCutOff = ports.partitions().some((partition) => ports.leaderOf(partition) === null);
  if (isCutOff || processor.state !== 'running') return;
  const now = clock.now();
  const lagMs = (name: string): number =>
    Math.max(processor.lag(name)?.lagMs() ?? 0, remoteLag.lagBoundMs(name));
  const healthy = processor.versions.filter(
    ({ name, fault }) => fault === null && Number.isFinite(lagMs(name)),
  );
  await database.run({
    name: 'note freshness',
    text: `INSERT INTO projection_freshness AS f (projection, version, current_at)
      SELECT n.projection, n.version, to_timestamp(n.at / 1000.0)
        FROM unnest($1::text[], $2::integer[], $3::bigint[], $4::bigint[])
          AS n(projection, version, indexes, at)
        WHERE n.indexes <= (SELECT coalesce(sum(c.index), 0) FROM projection_checkpoint c
          WHERE c.projection = n.projection AND c.version = n.version)
      ON CONFLICT (projection, version) DO UPDATE SET current_at = EXCLUDED.current_at
        WHERE f.current_at < EXCLUDED.current_at`,
    values: [
      healthy.map(({ name }) => name),
      healthy.map(({ version }) => version),
      healthy.map(({ name }) =>
        processor.durable(name).reduce((sum, { checkpoint }) => sum + checkpoint.index, 0),
      ),
      healthy.map(({ name }) => Math.floor(now - lagMs(name))),
    ],
  });
}
