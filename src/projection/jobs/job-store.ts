import { randomUUID } from 'node:crypto';
import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import { backOffDelay, type SqlDatabase, type SqlSession } from '@metad/projection';

export type JobState = 'running' | 'paused' | 'ready' | 'done' | 'failed' | 'cancelled';
/** `roll-out`: a rebuild on all nodes, one after the other. */
export type JobKind = 'rebuild' | 'rollback' | 'verify' | 'roll-out';

export interface JobOptions {
  readonly source: 'log' | 'snapshot';
  /** Rows per second; null means as fast as it goes. */
  readonly throttle: number | null;
  /** False: stop when ready, and wait for `activate`. */
  readonly activate: boolean;
  /** False when the version in use is not to be compared with. */
  readonly compareWithLive: boolean;
}

/** A job as it is kept in the schema: it outlives the process. */
export interface Job {
  readonly jobId: string;
  /** Which runs it, and takes it up again. */
  readonly node: string;
  readonly kind: JobKind;
  readonly projection: string;
  readonly version: number | null;
  readonly options: JobOptions;
  state: JobState;
  done: number;
  total: number;
  /** Entries per second, smoothed. */
  rate: number;
  remainingMs: number | null;
  reason: string | null;
  report: unknown;
  readonly createdAt: string;
  finishedAt: string | null;
}

type JobRow = Omit<Job, 'createdAt' | 'finishedAt'> & {
  readonly created_at: Date;
  readonly finished_at: Date | null;
};

export function newJob(
  node: string,
  kind: JobKind,
  projection: string,
  version: number | null,
  options: JobOptions,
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
  await session.run({
    text: `INSERT INTO projection_job
        (job_id, kind, projection, version, state, options, node, report)
      VALUES ($1, $2, $3, $4, $5, $6, $7, $8)`,
    values: [
      job.jobId,
      job.kind,
      job.projection,
      job.version,
      job.state,
      JSON.stringify(job.options),
      job.node,
      job.report && JSON.stringify(job.report),
    ],
  });
  return job;
}

/** A job that is over stays as it ended. */
export async function saveJob(session: SqlSession, job: Job): Promise<Job> {
  await session.run({
    text: `UPDATE projection_job SET state = $2, done = $3, total = $4, rate = $5, node = $9,
        remaining_ms = $6, reason = $7, report = $8, updated_at = clock_timestamp(),
        finished_at = CASE WHEN $2 IN ('done', 'failed', 'cancelled') THEN
          coalesce(finished_at, clock_timestamp()) END
      WHERE job_id = $1 AND state NOT IN ('done', 'failed', 'cancelled')`,
    values: [
      job.jobId,
      job.state,
      job.done,
      job.total,
      job.rate,
      job.remainingMs === null ? null : Math.round(job.remainingMs),
      job.reason,
      job.report === null ? null : JSON.stringify(job.report),
      job.node,
    ],
  });
  return job;
}

export interface SavePorts {
  readonly database: SqlDatabase;
  readonly clock: Clock;
  onTrouble(reason: string, error: unknown): void;
}

/** `saveJob`, however long the database is away. */
export async function saveEnd(ports: SavePorts, job: Job, isStopped: () => boolean): Promise<void> {
  for (let attempt = 0; !isStopped(); attempt += 1) {
    try {
      await saveJob(ports.database, job);
      return;
    } catch (error) {
      if (attempt === 0) ports.onTrouble(`job ${job.jobId} waits to be saved`, error);
      await backOffDelay(ports.clock, attempt);
    }
  }
}

/**
 * Keeps the figures of a job at work. Never its state: its end may be under way to the table. False
 * when the job is no longer at work there: it ended, or somebody else ended it.
 */
export async function saveProgress(session: SqlSession, job: Job): Promise<boolean> {
  const { jobId, done, total, rate, remainingMs, reason } = job;
  const { count } = await session.run({
    text: `UPDATE projection_job SET done = $2, total = $3, rate = $4, remaining_ms = $5,
        reason = $6, updated_at = clock_timestamp()
      WHERE job_id = $1 AND state IN ('running', 'paused')`,
    values: [jobId, done, total, rate, remainingMs && Math.round(remainingMs), reason],
  });
  return count > 0;
}

/** Newest first. */
export async function loadJobs(database: SqlDatabase, limit: number): Promise<readonly Job[]> {
  const { rows } = await database.run<JobRow>({
    text: `SELECT job_id AS "jobId", node, kind, projection, version, options, state, reason,
        report, done::float8, total::float8, rate, remaining_ms::float8 AS "remainingMs",
        created_at, finished_at
      FROM projection_job ORDER BY created_at DESC LIMIT $1`,
    values: [limit],
  });
  return rows.map(jobOf);
}

/** Progress is saved once a second: a job without any for so long has no node that runs it. */
const silenceMax = '15 seconds';

/**
 * Of shared tables, one node builds the next version: throws RULE_VIOLATED while another one is at
 * that, and keeps others from beginning until the transaction ends. Jobs of nodes that have gone
 * silent fail.
 */
export async function mustBuildAlone(
  session: SqlSession,
  projection: string,
  node: string,
): Promise<void> {
  await session.run({ text: 'LOCK TABLE projection_version IN EXCLUSIVE MODE' });
  const others = `projection = $1 AND node <> $2 AND kind <> 'verify'
    AND state IN ('running', 'paused')`;
  await session.run({
    text: `UPDATE projection_job SET state = 'failed', finished_at = clock_timestamp(),
        reason = 'its node has not been heard of'
      WHERE ${others} AND updated_at < clock_timestamp() - $3::interval`,
    values: [projection, node, silenceMax],
  });
  const { rows } = await session.run<Pick<Job, 'jobId' | 'node'>>({
    text: `SELECT job_id AS "jobId", node FROM projection_job WHERE ${others} LIMIT 1`,
    values: [projection, node],
  });
  const [other] = rows;
  if (!other) return;
  const message = `job ${other.jobId} of ${projection} is at work on node ${other.node}`;
  throw new MetadError('RULE_VIOLATED', message, { rule: 'one-job-per-projection' });
}

/** Versions that a job is at work on, or that wait to be put in use. */
export async function versionsInHand(
  session: SqlSession,
  projection: string,
): Promise<ReadonlySet<number>> {
  const { rows } = await session.run<{ readonly version: number }>({
    text: `SELECT version FROM projection_job WHERE projection = $1 AND version IS NOT NULL
      AND state IN ('running', 'paused', 'ready')`,
    values: [projection],
  });
  return new Set(rows.map((row) => row.version));
}

/** The last rebuild that got this number: numbers of dropped versions are given again. */
export async function newestBuilder(
  session: SqlSession,
  projection: string,
  version: number,
): Promise<string | null> {
  const { rows } = await session.run<{ readonly job_id: string }>({
    text: `SELECT job_id FROM projection_job
      WHERE kind = 'rebuild' AND projection = $1 AND version = $2
      ORDER BY created_at DESC LIMIT 1`,
    values: [projection, version],
  });
  return rows[0]?.job_id ?? null;
}

const jobOf = ({ created_at: created, finished_at: finished, ...job }: JobRow): Job => ({
  ...job,
  createdAt: created.toISOString(),
  finishedAt: finished?.toISOString() ?? null,
});

/** Jobs that a restart interrupted. */
export const isUnfinished = (job: Job): boolean =>
  job.state === 'running' || job.state === 'paused';
