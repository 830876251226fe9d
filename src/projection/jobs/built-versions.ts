import {
  cataloguedVersions,
  dropVersion,
  repositoryOf,
  type SqlDatabase,
  type SqlSession,
  VersionEntity,
} from '@metad/projection';
import { latestRebuildId, versionsWithOpenJobs, type Job } from './job-store.js';

type Made = Pick<Job, 'kind' | 'projection' | 'version'>;

/** Which versions of the tables are dropped, and when: each is a copy of all rows. */
export class BuiltVersions {
  constructor(
    private readonly ports: {
      readonly database: SqlDatabase;
      onTrouble(reason: string, error: unknown): void;
    },
  ) {}

  /** What a rebuild made, whatever became of it; never a version in use. */
  async drop({ kind, projection, version }: Made): Promise<void> {
    if (version === null || kind !== 'rebuild') return;
    await this.durably((session) => dropVersion(session, projection, version));
  }

  /** The same; what somebody still reads is left to the next rebuild. */
  async leave(made: Made): Promise<void> {
    try {
      await this.drop(made);
    } catch (error) {
      const { projection, version } = made;
      const reason = `version ${version} of ${projection} was not dropped: the next rebuild does`;
      this.ports.onTrouble(reason, error);
    }
  }

  /** What a rebuild left behind when it failed, unless a later one got the number. */
  dropFailed({ jobId, projection, version }: Job): Promise<void> {
    return this.durably(async (session) => {
      if (version === null || !(await isBuilding(session, projection, version))) return;
      const builder = await latestRebuildId(session, projection, version);
      if (builder === jobId) await dropVersion(session, projection, version);
    });
  }

  /**
   * What failed rebuilds left for inspection; called when the next one begins, so that there is one
   * at most.
   */
  async dropAbandoned(of: string): Promise<void> {
    // In this order: another node may begin one in between.
    const versions = await cataloguedVersions(this.ports.database);
    const open = await versionsWithOpenJobs(this.ports.database, of);
    for (const { projection, version, state } of versions) {
      if (projection !== of || state !== 'building') continue;
      if (!open.has(version)) await this.leave({ kind: 'rebuild', projection, version });
    }
  }

  /** All versions that were in use but `kept`. */
  async dropPrevious(of: string, kept: number | null): Promise<void> {
    for (const { projection, version, state } of await cataloguedVersions(this.ports.database)) {
      if (projection !== of || !['previous', 'outdated'].includes(state)) continue;
      if (version !== kept) await this.leave({ kind: 'rebuild', projection, version });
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
