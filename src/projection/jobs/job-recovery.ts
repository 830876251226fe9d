import {
  DECLARATION_CHANGED_REASON,
  hasOtherDeclaration,
  JobGroup,
  listProjectionVersions,
  type SqlSession,
} from '@metad/projection';
import type { ActiveJobs } from './active-jobs.js';
import {
  ABANDONED_JOB_REASON,
  endAbandonedJob,
  loadUnfinishedJobs,
  saveJob,
  type Job,
} from './job-store.js';
import type { ProjectionJobDependencies } from './jobs-ports.js';
import type { ProjectionLookup } from './projection-lookup.js';
import type { VersionCleaner } from './version-cleaner.js';

/** Resumes or ends the jobs that are stored as unfinished, but that no process runs. */
export class JobRecovery {
  constructor(
    private readonly ports: ProjectionJobDependencies,
    private readonly lookup: ProjectionLookup,
    private readonly cleaner: VersionCleaner,
    private readonly active: ActiveJobs,
  ) {}

  /**
   * Resumes the jobs that a restart of this node has interrupted.
   *
   * @param known The names of the projections that existed when the node opened its tables.
   */
  async resumeInterrupted(known: ReadonlySet<string>): Promise<void> {
    const versions = await listProjectionVersions(this.ports.database);
    const resumed: Job[] = [];
    for (const job of await loadUnfinishedJobs(this.ports.database)) {
      if (job.node !== this.ports.node) continue;
      if (!known.has(job.projection)) {
        const reason = "the job's projection did not exist when the node restarted";
        await saveJob(this.ports.database, { ...job, state: 'failed', reason });
        continue;
      }
      if (job.kind === 'roll-out') {
        this.active.launchRollOut(job);
        continue;
      }
      const made = versions.find(
        (v) => v.projection === job.projection && v.version === job.version,
      );
      // Switching to the new tables is a job's last step apart from cleanup. If the job's tables
      // are already live, the job has therefore finished.
      const isOver = job.kind !== 'verify' && made?.state === 'live';
      if (isOver) await saveJob(this.ports.database, { ...job, state: 'done', reason: null });
      else if (await this.isOutdated(job)) {
        const reason = DECLARATION_CHANGED_REASON;
        await saveJob(this.ports.database, { ...job, state: 'failed', reason });
      } else resumed.push(job);
    }
    this.resumeInGroups(resumed);
  }

  /**
   * Fails the jobs that no node will resume: those of nodes that are no longer members, and those
   * of this node that an older copy of the database has brought back.
   */
  async failAbandoned(): Promise<void> {
    const { database, node, peers } = this.ports;
    for (const job of await loadUnfinishedJobs(database)) {
      const hasOwner =
        job.node === node
          ? this.active.find(job.jobId) !== undefined
          : peers.names().includes(job.node);
      if (!hasOwner && !this.active.isStopped) await this.endAbandoned(job, 'failed');
    }
  }

  /**
   * Ends a job, unless its node still saves its progress. As in a cancellation, the tables of a rebuild
   * are dropped, and those of a rollback remain the previous version.
   */
  async endAbandoned(job: Job, state: 'failed' | 'cancelled', idleMs?: number): Promise<Job> {
    const end = (session: SqlSession) => endAbandonedJob(session, job, state, idleMs);
    const stored = (await this.ports.database.transaction(end, { durable: true })) ?? job;
    // A job that has failed by itself in the meantime keeps its tables for inspection.
    if (stored.reason !== ABANDONED_JOB_REASON || stored.state === 'done') return stored;
    const name = `${job.kind} of ${job.projection}`;
    this.ports.onTrouble(`${name} has ended, because node ${job.node} no longer runs it`, null);
    if (job.kind === 'rebuild')
      await this.cleaner
        .dropFailed(job)
        .catch((error: unknown) =>
          this.ports.onTrouble(`failed to drop the tables of the ${name}`, error),
        );
    return stored;
  }

  private async isOutdated({ kind, projection, version }: Job): Promise<boolean> {
    if (kind === 'verify' || version === null) return false;
    return hasOtherDeclaration(
      this.ports.database,
      this.lookup.requireDefinition(projection),
      version,
    );
  }

  /** Resumes jobs. Groups are not stored, so the jobs that could have started together form one. */
  private resumeInGroups(jobs: readonly Job[]): void {
    const keyOf = ({ jobId, kind, options }: Job): string =>
      kind === 'rollback' ||
      options.isAutomatic === true ||
      (options.throttle !== null && options.sharesThrottle !== true)
        ? jobId
        : `${kind} ${options.source} ${options.throttle}`;
    for (const key of new Set(jobs.map(keyOf))) {
      const alike = jobs.filter((job) => keyOf(job) === key);
      const group = alike.length > 1 ? new JobGroup(this.ports.clock) : undefined;
      for (const job of alike) this.active.launch(job, group);
      group?.start();
    }
  }
}
