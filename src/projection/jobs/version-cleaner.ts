import type { PartitionId } from '@metad/foundation';
import {
  listProjectionVersions,
  dropProjectionVersion,
  typeOrmRepositoryForSession,
  type RangeChecksums,
  type SqlSession,
  ProjectionVersionEntity,
} from '@metad/projection';
import { latestRebuildJobId, projectionVersionsWithOpenJobs, type Job } from './job-store.js';
import {
  RETAINED_HISTORY_TABLE,
  retainHistoryRows,
  type RetainedHistoryDependencies,
} from './retained-history.js';

type RetiredVersion = Pick<ProjectionVersionEntity, 'projection' | 'version' | 'state'>;
type JobVersion = Pick<Job, 'kind' | 'projection' | 'version'>;

/** Drops projection versions that are no longer needed. Each version is a full copy of the rows. */
export class VersionCleaner {
  constructor(
    private readonly ports: RetainedHistoryDependencies & {
      onTrouble(reason: string, error: unknown): void;
    },
  ) {}

  /**
   * Drops the tables that a rebuild job created, whether or not the job succeeded, unless they are
   * the live tables.
   */
  async drop({ kind, projection, version }: JobVersion): Promise<void> {
    if (version === null || kind !== 'rebuild') return;
    await this.durably((session) => dropProjectionVersion(session, projection, version));
  }

  /**
   * Drops the tables that a rebuild job created, and logs a failure instead of throwing. If the
   * drop fails, for example because a query is still reading the tables, the next rebuild drops
   * them.
   */
  async tryDrop(made: JobVersion): Promise<void> {
    try {
      await this.drop(made);
    } catch (error) {
      const { projection, version } = made;
      const reason = `failed to drop version ${version} of ${projection}; the next rebuild will drop it`;
      this.ports.onTrouble(reason, error);
    }
  }

  /**
   * Drops the tables of a failed rebuild, unless a later rebuild has reused their version number.
   */
  dropFailed({ jobId, projection, version }: Job): Promise<void> {
    return this.durably(async (session) => {
      if (version === null || !(await isBuilding(session, projection, version))) return;
      const builder = await latestRebuildJobId(session, projection, version);
      if (builder === jobId) await dropProjectionVersion(session, projection, version);
    });
  }

  /**
   * Drops the tables that failed rebuilds have left behind for inspection. Called whenever a new
   * rebuild starts, so a projection keeps the tables of at most one failed rebuild.
   */
  async dropAbandoned(of: string): Promise<void> {
    // Read the table versions first and the jobs second. In the opposite order, a rebuild that
    // another node starts in between would appear to have no job, and its tables would be dropped.
    const versions = await listProjectionVersions(this.ports.database);
    const open = await projectionVersionsWithOpenJobs(this.ports.database, of);
    for (const { projection, version, state } of versions) {
      if (projection !== of || state !== 'building') continue;
      if (!open.has(version)) await this.tryDrop({ kind: 'rebuild', projection, version });
    }
  }

  /**
   * Returns the versions that are not live and hold data from before a partition's horizon: history
   * tables with untrimmed rows, and other tables that have not been updated since.
   */
  async findBehindHorizon(partition: PartitionId): Promise<readonly RetiredVersion[]> {
    const { rows } = await this.ports.database.run<RetiredVersion>({
      text: `SELECT projection, version, v.state
        FROM projection_version v JOIN projection_checkpoint c USING (projection, version)
        WHERE v.state <> 'live' AND c.partition = $1 AND (c.incarnation <> $3 OR $2 >
          CASE projection WHEN 'history' THEN coalesce(c.trimmed_index, 0) ELSE c.index END)`,
      values: [partition, this.ports.source.horizon(partition).index, this.ports.incarnation],
    });
    return rows;
  }

  /**
   * Drops a projection's table versions that are in the state `previous` or `outdated`, except
   * version number `kept`. A history table is dropped only after the rows that the live table lacks
   * have been copied; see `retainHistoryRows`. Logs and returns a message if there were any.
   *
   * If that copy fails, the table stays until the next rebuild.
   */
  async dropPrevious(
    projection: string,
    kept: number | null,
    turn: () => Promise<void>,
    checksums?: RangeChecksums,
  ): Promise<string | null> {
    const { database } = this.ports;
    const all = await listProjectionVersions(database);
    const versions = all.filter((one) => one.projection === projection);
    const live = versions.find(({ state }) => state === 'live')?.version;
    let retained = 0;
    for (const { version, state } of versions) {
      if (live === undefined || version === kept) continue;
      if (state !== 'previous' && state !== 'outdated') continue;
      try {
        if (projection === 'history')
          retained += await retainHistoryRows(
            this.ports,
            { replaced: version, live },
            turn,
            checksums,
          );
      } catch (error) {
        const reason = `version ${version} of history is kept until the next rebuild, because the rows that only this version has could not be copied`;
        this.ports.onTrouble(reason, error);
        continue;
      }
      await this.tryDrop({ kind: 'rebuild', projection, version });
    }
    if (retained === 0) return null;
    const message = `${retained} history rows that the new table lacks were moved to the table ${RETAINED_HISTORY_TABLE}`;
    this.ports.onTrouble(message, null);
    return message;
  }

  private durably(work: (session: SqlSession) => Promise<void>): Promise<void> {
    return this.ports.database.transaction(work, { durable: true });
  }
}

/**
 * Returns true if a table version is in the state `building`. Locks the version's catalog row, so
 * that the state cannot change until the transaction ends.
 */
async function isBuilding(
  session: SqlSession,
  projection: string,
  version: number,
): Promise<boolean> {
  const versions = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  const found = await versions.findOne({
    where: { projection, version, state: 'building' },
    lock: { mode: 'pessimistic_write' },
  });
  return found !== null;
}
