/** The `job` subcommands that take an id, which may be that of a projection's job or of a read model's. */
import { MetadError } from '@metad/contract';
import { CliRejectedError, EXIT_CODES } from '@metad/terminal/errors.js';
import { NODE_FLAG, subcommandWithRequestTimeout, type SubcommandAction } from '../action.js';
import { stringFlag } from '../flags.js';
import type { OutputTableRow } from '../output/table.js';
import { nodeRepliesToTableRows, type MetactlSession } from '../session/metactl-session.js';
import { hasJobEnded, showJobProgressUntilDone, type JobRow } from './follow-job.js';
import {
  exitCodeOfModelJob,
  followUntilStopped,
  printRemedies,
  verdictOf,
} from './follow-model-job.js';
import {
  describeModelJob,
  findModelJob,
  readModelJob,
  type ModelJob,
  type ModelJobRow,
} from './model-jobs.js';
import { exitCodeOf } from './projections.js';

const JOB_FLAGS = {
  node: NODE_FLAG,
  namespace: stringFlag('<name>', "the namespace to search first for a read model's job", 'n'),
};

/** Returns true if the nodes lack the job, or have no database in which to look for it. */
const mayBeModelJob = (error: unknown): boolean =>
  error instanceof MetadError &&
  (['NOT_FOUND', 'RESTORING'].includes(error.code) ||
    error.details['rule'] === 'projection-database');

/** Returns the job of a read model, or else throws the error of the search among the projections' jobs. */
async function findModelJobOrThrow(
  session: MetactlSession,
  jobId: string,
  error: unknown,
): Promise<ModelJob> {
  const job = mayBeModelJob(error) ? await findModelJob(session, jobId) : null;
  if (job === null) throw error;
  return job;
}

function jobSubcommand(
  verb: string,
  forModel: (session: MetactlSession, job: ModelJob) => Promise<ModelJobRow>,
): SubcommandAction {
  return subcommandWithRequestTimeout(JOB_FLAGS, async (session, { node }, jobId = '') => {
    const { printer } = session;
    let rows: readonly OutputTableRow[];
    try {
      if (node !== undefined)
        return printer.record(await session.admin(node, 'job', verb, { jobId }));
      rows = nodeRepliesToTableRows(await session.each(node, 'job', verb, { jobId }));
    } catch (error) {
      const row = await forModel(session, await findModelJobOrThrow(session, jobId, error));
      const { report: _report, ...facts } = row;
      if (printer.format === 'table')
        return printer.record({ ...facts, ...verdictOf(row.kind, row) });
      // The document has the same shape as for a projection's job.
      return printer.value(node === undefined ? [row] : row);
    }
    printer.rows(rows);
  });
}

export const showJob = jobSubcommand('show', readModelJob);

const hasEnded = ({ state }: ModelJobRow): boolean =>
  ['done', 'failed', 'cancelled'].includes(state);

/** A job that has ended is only printed, as a projection's job is. */
export const cancelJob = jobSubcommand('cancel', async (session, job) => {
  try {
    await session.admin('_any', 'read-model', 'cancel', job);
  } catch (error) {
    if (!(error instanceof MetadError) || error.details['rule'] !== 'read-model-state') throw error;
    const row = await readModelJob(session, job);
    if (hasEnded(row)) return row;
    throw error;
  }
  return readModelJob(session, job);
});

function refuseToPause(_session: MetactlSession, { jobId, name }: ModelJob): never {
  throw new CliRejectedError(
    `job ${jobId} belongs to read model ${name}, whose jobs cannot be paused or resumed`,
  );
}
export const pauseJob = jobSubcommand('pause', refuseToPause);
export const resumeJob = jobSubcommand('resume', refuseToPause);

export const waitForJob = subcommandWithRequestTimeout(
  JOB_FLAGS,
  async (session, { node }, jobId = '') => {
    let facts: JobRow;
    try {
      const answers = await session.each(node, 'job', 'show', { jobId });
      // `each` has thrown unless a node knows the job. That node need not be the one that runs it.
      facts = answers.find(({ error }) => error === null)?.reply as JobRow;
    } catch (error) {
      return waitForModelJob(session, await findModelJobOrThrow(session, jobId, error));
    }
    const ended = hasJobEnded(facts)
      ? facts
      : await showJobProgressUntilDone(session, String(facts['node']), jobId, `job ${jobId}`);
    session.printer.value(ended);
    process.exitCode = exitCodeOf([ended]);
  },
);

async function waitForModelJob(session: MetactlSession, job: ModelJob): Promise<void> {
  const { result, shown } = await followUntilStopped(session, `job ${job.jobId}`, job);
  const row = describeModelJob(job, shown);
  session.printer.value(row);
  printRemedies(session, job, result);
  process.exitCode = row.state === 'ready' ? EXIT_CODES.done : exitCodeOfModelJob(row.kind, result);
}
