import {
  listProjectionVersions,
  dropVersion,
  repositoryOf,
  type SqlDatabase,
  type SqlSession,
  VersionEntity,
} from '@metad/projection';
import { latestRebuildId, versionsWithOpenJobs, type Job } from './job-store.js';

type JobVersion = Pick<Job, 'kind' | 'projection' | 'version'>;

/** Drops projection versions that are no longer needed. Each version is a full copy of the rows. */
export class ProjectionVersionCleaner {
  constructor(
    private readonly ports: {
      readonly database: SqlDatabase;
      onTrouble(reason: string, error: unknown): void;
    },
  ) {}

  /** Drops the version that a rebuild job created, whatever its outcome, unless it is live. */
  async drop({ kind, projection, version }: JobVersion): Promise<void> {
    if (version === null || kind !== 'rebuild') return;
    await this.durably((session) => dropVersion(session, projection, version));
  }

  /** Like `drop`, but only reports a failure. The next rebuild drops a version still being read. */
  async tryDrop(made: JobVersion): Promise<void> {
    try {
      await this.drop(made);
    } catch (error) {
      const { projection, version } = made;
      const reason = `failed to drop version ${version} of ${projection}; the next rebuild will drop it`;
      this.ports.onTrouble(reason, error);
    }
  }

  /** Drops the version of a failed rebuild, unless a later rebuild has reused its number. */
  dropFailed({ jobId, projection, version }: Job): Promise<void> {
    return this.durably(async (session) => {
      if (version === null || !(await isBuilding(session, projection, version))) return;
      const builder = await latestRebuildId(session, projection, version);
      if (builder === jobId) await dropVersion(session, projection, version);
    });
  }

  /**
   * Drops the versions that failed rebuilds left for inspection. It is called when a new rebuild
   * starts, so at most one such version exists.
   */
  async dropAbandoned(of: string): Promise<void> {
    // Read the versions before the jobs, because another node may start a rebuild in between.
    const versions = await listProjectionVersions(this.ports.database);
    const open = await versionsWithOpenJobs(this.ports.database, of);
    for (const { projection, version, state } of versions) {
      if (projection !== of || state !== 'building') continue;
      if (!open.has(version)) await this.tryDrop({ kind: 'rebuild', projection, version });
    }
  }

  /** Drops all previous and outdated versions of a projection, except version `kept`. */
  async dropPrevious(of: string, kept: number | null): Promise<void> {
    for (const { projection, version, state } of await listProjectionVersions(
      this.ports.database,
    )) {
      if (projection !== of || !['previous', 'outdated'].includes(state)) continue;
      if (version !== kept) await this.tryDrop({ kind: 'rebuild', projection, version });
    }
  }

  private durably(work: (session: SqlSession) => Promise<void>): Promise<void> {
    return this.ports.database.transaction(work, { durable: true });
  }
}

/** Locks the version's row, so that its state cannot change until the transaction ends. */
async function isBuilding(
  session: SqlSession,
  projection: string,
  version: number,
): Promise<boolean> {
  const versions = await repositoryOf(session, VersionEntity);
  const found = await versions.findOne({
    where: { projection, version, state: 'building' },
    lock: { mode: 'pessimistic_write' },
  });
  return found !== null;
}
