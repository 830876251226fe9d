import { backOffDelay, describeFailure, PgDatabase } from '@metad/projection';
import type { ProjectionPorts, ProjectionSettings } from './projection-ports.js';
import { migrateReadModel, SchemaTooNew } from './schema/read-model-schema.js';

/** Connections to the read model: one pool for the writers, one for queries. */
export interface OpenReadModel {
  readonly database: PgDatabase;
  readonly queries: PgDatabase;
}

/**
 * Writer, rebuilds and job bookkeeping, and one that verifications take in turns: queries can never
 * take these.
 */
const writerConnectionsMax = 5;
/** Lists of a locked table must not take all connections from the others. */
const queryLockMs = 1_000;

/**
 * Opens the read model however long the database is away. The node serves commands and look-ups
 * meanwhile. Null when `isStopped` came first. Throws `SchemaTooNew`, for which waiting is no cure.
 * `onWaiting` receives the cause of every failed attempt.
 */
export async function connectReadModel(
  settings: ProjectionSettings,
  ports: Pick<ProjectionPorts, 'clock' | 'onTrouble'>,
  isStopped: () => boolean,
  onWaiting: (reason: string) => void,
): Promise<OpenReadModel | null> {
  for (let attempt = 0; !isStopped(); attempt += 1) {
    try {
      return await open(settings);
    } catch (error) {
      if (error instanceof SchemaTooNew) throw error;
      onWaiting(describeFailure(error));
      if (attempt % 20 === 0) ports.onTrouble(describeFailure(error), error);
      await backOffDelay(ports.clock, attempt);
    }
  }
  return null;
}

async function open(settings: ProjectionSettings): Promise<OpenReadModel> {
  const { queryConnectionsMax, ...connection } = settings;
  await migrateReadModel(connection);
  const writers = { connectionsMax: writerConnectionsMax, applicationName: 'metad projection' };
  const readers = { connectionsMax: queryConnectionsMax, applicationName: 'metad queries' };
  return {
    database: new PgDatabase({ ...connection, ...writers }),
    queries: new PgDatabase({ ...connection, ...readers, lockMs: queryLockMs, timesAsText: true }),
  };
}
