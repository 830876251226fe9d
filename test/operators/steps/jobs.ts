import assert from 'node:assert/strict';
import { Client } from 'pg';
import { tolerate } from '../deployment.js';
import type { Step, World } from '../step.js';

const PROJECTIONS = ['history', 'note'];

export const JOB_STEPS: readonly Step[] = [
  {
    name: 'rebuild',
    lane: 'jobs',
    weight: 3,
    choices: PROJECTIONS,
    run: (world, name) => runJob(world, 'rebuild', name),
  },
  {
    name: 'roll-back',
    lane: 'jobs',
    weight: 2,
    choices: PROJECTIONS,
    run: (world, name) => runJob(world, 'rollback', name),
  },
  {
    name: 'hold-rebuild',
    lane: 'jobs',
    weight: 1,
    choices: PROJECTIONS,
    async run(world, name) {
      const jobId = await startJob(world, 'rebuild', { name, throttle: 1 });
      if (jobId !== null) await holdJob(world, jobId);
    },
  },
  // This step runs alone, because its lock would not survive a restart of the database.
  { name: 'hold-rollback', lane: 'all', weight: 1, choices: PROJECTIONS, run: holdRollback },
  {
    name: 'cancel-jobs',
    lane: 'jobs',
    weight: 1,
    run: (world) => world.deployment.until('the jobs have ended', () => endJobs(world)),
  },
];

/** Cancels the held jobs. Throws if any job is unfinished afterwards. */
export async function endJobs({ deployment }: World): Promise<void> {
  for (const { jobId } of await deployment.unfinishedJobs()) {
    if (deployment.heldJobs.has(jobId)) await deployment.admin('job.cancel', { jobId });
  }
  const jobs = await deployment.unfinishedJobs();
  assert(jobs.length === 0, `unfinished jobs: ${JSON.stringify(jobs)}`);
}

/** Returns the job's id, or null if the projection is busy or has no version to roll back to. */
async function startJob({ deployment }: World, kind: string, body: object) {
  const reply = await deployment.until(`the ${kind} is accepted or rejected`, () =>
    deployment
      .admin<{ jobId: string }>(`projection.${kind}`, body)
      .catch(tolerate('RULE_VIOLATED', 'NOT_FOUND')),
  );
  return reply?.jobId ?? null;
}

async function findUnfinishedJob({ deployment }: World, jobId: string | null) {
  return (await deployment.unfinishedJobs()).find((job) => job.jobId === jobId);
}

/** Runs a job to its end. The job may fail, for example because its node is removed. */
async function runJob(world: World, kind: string, name: string): Promise<void> {
  const jobId = await startJob(world, kind, { name });
  await world.deployment.until(`the ${kind} has ended`, async () => {
    const job = await findUnfinishedJob(world, jobId);
    assert(job === undefined, JSON.stringify(job));
  });
}

async function holdJob({ deployment }: World, jobId: string): Promise<void> {
  deployment.heldJobs.add(jobId);
  await deployment.until('the job is paused or has ended', () =>
    deployment.admin('job.pause', { jobId }).catch(tolerate('NOT_FOUND')),
  );
}

/**
 * Pauses a rollback after its first write. A rollback has no throttle, so a lock on the previous
 * table blocks that write until the job has been paused.
 */
async function holdRollback(world: World, name: string): Promise<void> {
  const { deployment } = world;
  const session = new Client(deployment.postgresServer.url).on('error', () => undefined);
  await session.connect();
  try {
    await deployment.until('the previous table is locked', async () => {
      await session.query('ROLLBACK'); // An earlier attempt fails if a node drops the table.
      const { rows } = await session.query(
        `SELECT version FROM metad.projection_version WHERE projection = $1 AND state = 'previous'`,
        [name],
      );
      await session.query('BEGIN');
      for (const { version } of rows) {
        await session.query(`LOCK metad.${name}_v${version} IN SHARE MODE`);
      }
    });
    const jobId = await startJob(world, 'rollback', { name });
    if (jobId === null) return;
    await deployment.until('the rollback waits for the lock or has ended', async () => {
      const { rowCount } = await session.query('SELECT FROM pg_locks WHERE NOT granted');
      const job = await findUnfinishedJob(world, jobId);
      assert(rowCount !== 0 || job === undefined || job.reason, JSON.stringify(job));
    });
    await holdJob(world, jobId);
  } finally {
    await session.end();
  }
}
