import {
  sleepBeforeRetry,
  describeFailure,
  isMisconfiguration,
  PgDatabase,
} from '@metad/projection';
import type { ProjectionEngineDependencies, ProjectionSettings } from './projection-ports.js';
import { migrateReadModel, SchemaTooNew } from './schema/read-model-schema.js';

/** Connections to the read model: one pool for the writers, one for queries. */
export interface ReadModelPools {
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

/**
 * Connects to the read model, and retries for as long as the database is unreachable. The node
 * serves commands and lookups meanwhile. Returns null if `isStopped` becomes true first. Throws
 * `SchemaTooNew`, which retrying cannot fix. `onWaiting` receives the cause of every failed
 * attempt.
 */
export async function connectReadModel(
  settings: ProjectionSettings,
  ports: Pick<ProjectionEngineDependencies, 'clock' | 'node' | 'onTrouble'>,
  isStopped: () => boolean,
  onWaiting: (reason: string, isMisconfigured: boolean) => void,
): Promise<ReadModelPools | null> {
  for (let attempt = 0; !isStopped(); attempt += 1) {
    try {
      return await open(settings, ports.node);
    } catch (error) {
      if (error instanceof SchemaTooNew) throw error;
      onWaiting(describeFailure(error), isMisconfiguration(error));
      if (attempt % 20 === 0) ports.onTrouble(describeFailure(error), error);
      await sleepBeforeRetry(ports.clock, attempt);
    }
  }
  return null;
}

/** Creates the pool of the link's probe. It has no connection until the first probe. */
export function createProbePool(settings: ProjectionSettings): PgDatabase {
  return new PgDatabase({ ...settings, connectionsMax: 1, applicationName: 'metad queries' });
}

async function open(settings: ProjectionSettings, node: string): Promise<ReadModelPools> {
  const { queryConnectionsMax, adapter, ...connection } = settings;
  await migrateReadModel(connection, adapter);
  const writers = { connectionsMax: writerConnectionsMax, applicationName: 'metad projection' };
  const readers = { connectionsMax: queryConnectionsMax, applicationName: 'metad queries' };
  return {
    database: new PgDatabase({ ...connection, ...writers, owner: node }),
    queries: new PgDatabase({ ...connection, ...readers, lockMs: queryLockMs, timesAsText: true }),
  };
}
