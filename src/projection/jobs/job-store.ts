import { randomUUID } from 'node:crypto';
import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import {
  sleepBeforeRetry,
  currentDatabaseTimeSql,
  ProjectionJobEntity,
  ProjectionVersionEntity,
  typeOrmRepositoryForSession,
} from '@metad/projection';
import type {
  ProjectionJobKind,
  ProjectionJobOptions,
  ProjectionJobState,
  SqlDatabase,
  SqlSession,
} from '@metad/projection';
import { In, Not, Raw } from '@metad/projection/typeorm';

export type Job = ProjectionJobEntity;
export type { ProjectionJobOptions };

const UNFINISHED: readonly ProjectionJobState[] = ['running', 'paused'];
const FINAL: readonly ProjectionJobState[] = ['done', 'failed', 'cancelled'];

/**
 * A running job saves its progress every second. If a job has not been saved for this long, the
 * node that ran it is assumed to be dead.
 */
const abandonedAfterMs = 15_000;
const longAgo = (ms = abandonedAfterMs) =>
  Raw((time) => `${time} < clock_timestamp() - interval '${ms} milliseconds'`);

export const ABANDONED_JOB_REASON = 'the node that ran this job stopped responding';

export interface JobStoreDependencies {
  readonly database: SqlDatabase;
  readonly clock: Clock;
  onTrouble(reason: string, error: unknown): void;
}

/**
 * Returns true if a job is running or paused. Such a job is resumed when the node that runs it
 * restarts.
 */
export const isJobUnfinished = (job: Job): boolean => UNFINISHED.includes(job.state);

/** Returns false for an unfinished job, and for a rebuild that waits for its activation. */
export const hasJobEnded = (job: Job): boolean => FINAL.includes(job.state);

export function newJob(
  node: string,
  kind: ProjectionJobKind,
  projection: string,
  version: number | null,
  options: ProjectionJobOptions,
): Job {
  return {
    jobId: randomUUID(),
    node,
    kind,
    projection,
    version,
    options,
    state: 'running',
    done: 0,
    total: 0,
    rate: 0,
    remainingMs: null,
    reason: null,
    report: null,
    createdAt: new Date().toISOString(),
    finishedAt: null,
  };
}

export async function insertJob(session: SqlSession, job: Job): Promise<Job> {
  const jobs = await typeOrmRepositoryForSession(session, ProjectionJobEntity);
  await jobs.insert(job);
  return job;
}

/** Saves the job's state and progress, unless the stored job has already reached a final state. */
export async function saveJob(session: SqlSession, job: Job): Promise<Job> {
  const { jobId, state, node, report } = job;
  const finishedAt = FINAL.includes(state) ? currentDatabaseTimeSql : null;
  const changes = { ...progressOf(job), state, node, report, finishedAt };
  const jobs = await typeOrmRepositoryForSession(session, ProjectionJobEntity);
  await jobs.update({ jobId, state: Not(In(FINAL)) }, changes);
  return job;
}

/**
 * Saves the final state of a job that has ended, and retries for as long as the database is
 * unreachable.
 */
export async function saveJobOutcome(
  ports: JobStoreDependencies,
  job: Job,
  isStopped: () => boolean,
): Promise<void> {
  for (let attempt = 0; !isStopped(); attempt += 1) {
    try {
      await saveJob(ports.database, job);
      return;
    } catch (error) {
      if (attempt === 0) ports.onTrouble(`failed to save job ${job.jobId}; retrying`, error);
      await sleepBeforeRetry(ports.clock, attempt);
    }
  }
}

/**
 * Saves a job's progress counters. Leaves the `state` column alone, so as not to overwrite a final
 * state that is being saved concurrently. Returns false if the stored job is no longer running or
 * paused.
 */
export async function saveJobProgress(session: SqlSession, job: Job): Promise<boolean> {
  const jobs = await typeOrmRepositoryForSession(session, ProjectionJobEntity);
  const result = await jobs.update({ jobId: job.jobId, state: In(UNFINISHED) }, progressOf(job));
  return result.affected === 1;
}

const progressOf = ({ done, total, rate, remainingMs, reason }: Job) => ({
  done,
  total,
  rate,
  remainingMs: remainingMs === null ? null : Math.round(remainingMs),
  reason,
  updatedAt: currentDatabaseTimeSql,
});

export async function loadJob(database: SqlDatabase, jobId: string): Promise<Job | null> {
  const jobs = await typeOrmRepositoryForSession(database, ProjectionJobEntity);
  return jobs.findOneBy({ jobId });
}

/** Returns the most recent jobs, newest first. */
export async function loadJobs(database: SqlDatabase, limit: number): Promise<readonly Job[]> {
  const jobs = await typeOrmRepositoryForSession(database, ProjectionJobEntity);
  return jobs.find({ order: { createdAt: 'DESC' }, take: limit });
}

/** Returns all running and paused jobs, however old they are. */
export async function loadUnfinishedJobs(session: SqlSession): Promise<readonly Job[]> {
  const jobs = await typeOrmRepositoryForSession(session, ProjectionJobEntity);
  return jobs.find({ where: { state: In(UNFINISHED) }, order: { createdAt: 'DESC' } });
}

/** Returns the ids of the unfinished jobs whose nodes have stopped saving progress. */
export async function findAbandonedJobIds(session: SqlSession): Promise<readonly string[]> {
  const jobs = await typeOrmRepositoryForSession(session, ProjectionJobEntity);
  const found = await jobs.findBy({ state: In(UNFINISHED), updatedAt: longAgo() });
  return found.map(({ jobId }) => jobId);
}

/**
 * Ends a job if its node has saved no progress for `idleMs`, and returns the job as it is then stored.
 * A job that has already switched the tables ends as `done`. Must be called in a transaction.
 */
export async function endAbandonedJob(
  session: SqlSession,
  { jobId, kind, projection, version }: Job,
  state: 'failed' | 'cancelled',
  idleMs = abandonedAfterMs,
): Promise<Job | null> {
  const jobs = await typeOrmRepositoryForSession(session, ProjectionJobEntity);
  const versions = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  // The lock waits for a switch that is about to commit.
  const tables =
    kind === 'verify' || version === null
      ? null
      : await versions.findOne({
          where: { projection, version },
          lock: { mode: 'pessimistic_write' },
        });
  await jobs.update(
    { jobId, state: In(UNFINISHED), updatedAt: longAgo(idleMs) },
    {
      state: tables?.state === 'live' ? 'done' : state,
      reason: ABANDONED_JOB_REASON,
      finishedAt: currentDatabaseTimeSql,
    },
  );
  return jobs.findOneBy({ jobId });
}

/**
 * Ensures that only one of the nodes that share a PostgreSQL schema builds a projection's tables.
 * First ends a job if its node has stopped saving progress. Then throws RULE_VIOLATED if
 * another node is still building the tables. No other node can start a build until the transaction
 * ends.
 */
export async function acquireProjectionBuildLock(
  session: SqlSession,
  projection: string,
  node: string,
): Promise<void> {
  const jobs = await typeOrmRepositoryForSession(session, ProjectionJobEntity);
  const others = {
    projection,
    node: Not(node),
    kind: Not<ProjectionJobKind>('verify'),
    state: In(UNFINISHED),
  };
  // Nodes repeat this call during another node's job, whose switch the lock would delay.
  let other = await jobs.findOneBy({ ...others, updatedAt: Not(longAgo()) });
  if (!other) {
    await session.run({ text: 'LOCK TABLE projection_version IN EXCLUSIVE MODE' });
    for (const job of await jobs.findBy(others)) await endAbandonedJob(session, job, 'failed');
    other = await jobs.findOneBy(others);
  }
  if (!other) return;
  const message = `job ${other.jobId} of ${projection} is in progress on node ${other.node}`;
  throw new MetadError('RULE_VIOLATED', message, { rule: 'one-job-per-projection' });
}

/**
 * Returns the numbers of a projection's table versions that must not be dropped. These versions are
 * used by an unfinished job or are waiting to be activated.
 */
export async function projectionVersionsWithOpenJobs(
  session: SqlSession,
  projection: string,
): Promise<ReadonlySet<number>> {
  const jobs = await typeOrmRepositoryForSession(session, ProjectionJobEntity);
  const open = await jobs.findBy({ projection, state: Not(In(FINAL)) });
  return new Set(open.flatMap(({ version }) => version ?? []));
}

/**
 * Returns the ID of the most recent rebuild job that created the given table version. There can be
 * several such jobs, because the numbers of dropped versions are reused.
 */
export async function latestRebuildJobId(
  session: SqlSession,
  projection: string,
  version: number,
): Promise<string | null> {
  const jobs = await typeOrmRepositoryForSession(session, ProjectionJobEntity);
  const latest = await jobs.findOne({
    where: { kind: 'rebuild', projection, version },
    order: { createdAt: 'DESC' },
  });
  return latest?.jobId ?? null;
}
