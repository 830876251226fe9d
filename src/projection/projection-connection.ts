import {
  sleepBeforeRetry,
  describeFailure,
  isLockTimeout,
  isMisconfiguration,
  PgDatabase,
} from '@metad/projection';
import type { ProjectionEngineDependencies, ProjectionSettings } from './projection-ports.js';
import { migrateProjectionSchema, SchemaTooNew } from './schema/projection-schema.js';

type ConnectionPorts = Pick<ProjectionEngineDependencies, 'clock' | 'node' | 'onTrouble'>;

/** Connections to the projections' database: one pool for the writers, one for queries. */
export interface ProjectionPools {
  readonly database: PgDatabase;
  readonly queries: PgDatabase;
}

/**
 * Size of the connection pool that writes the tables. Rebuilds, updates of job state and one
 * verification at a time also use this pool. Queries have a separate pool and cannot exhaust this
 * one.
 */
const writerConnectionsMax = 5;
/** Lock timeout for queries, so that queries on a locked table cannot occupy all connections. */
const queryLockMs = 1_000;
/** Number of lock timeouts that are not logged, because short waits are normal. */
const quietLockTimeouts = 3;
/** A failure that persists is logged once in this many attempts. */
const attemptsPerWarning = 20;

/**
 * Connects to the database, and retries for as long as the database is unreachable or a migration
 * lacks a lock. The node serves commands and lookups meanwhile. Returns null if `isStopped` becomes
 * true first. Throws `SchemaTooNew`, which retrying cannot fix. `onWaiting` receives the cause of
 * every failed attempt.
 */
export async function connectToProjections(
  settings: ProjectionSettings,
  ports: ConnectionPorts,
  isStopped: () => boolean,
  onWaiting: (reason: string, isMisconfigured: boolean) => void,
): Promise<ProjectionPools | null> {
  let lockTimeouts = 0;
  let otherFailures = 0;
  for (let attempt = 0; !isStopped(); attempt += 1) {
    try {
      return await open(settings, ports);
    } catch (error) {
      if (error instanceof SchemaTooNew) throw error;
      onWaiting(describeFailure(error), isMisconfiguration(error));
      const isDue = isLockTimeout(error)
        ? lockTimeouts++ % attemptsPerWarning === quietLockTimeouts
        : otherFailures++ % attemptsPerWarning === 0;
      if (isDue) ports.onTrouble(describeFailure(error), error);
      await sleepBeforeRetry(ports.clock, attempt);
    }
  }
  return null;
}

/** Creates the pool of the link's probe. It has no connection until the first probe. */
export function createProbePool(settings: ProjectionSettings): PgDatabase {
  return new PgDatabase({ ...settings, connectionsMax: 1, applicationName: 'metad queries' });
}

async function open(
  settings: ProjectionSettings,
  ports: ConnectionPorts,
): Promise<ProjectionPools> {
  const { queryConnectionsMax, ...connection } = settings;
  for (const warning of await migrateProjectionSchema(connection)) ports.onTrouble(warning, null);
  const writers = { connectionsMax: writerConnectionsMax, applicationName: 'metad projection' };
  const readers = { connectionsMax: queryConnectionsMax, applicationName: 'metad queries' };
  return {
    database: new PgDatabase({ ...connection, ...writers, owner: ports.node }),
    queries: new PgDatabase({ ...connection, ...readers, lockMs: queryLockMs, timesAsText: true }),
  };
}
