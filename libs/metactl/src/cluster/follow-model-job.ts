import {
  MetadError,
  type ReadModelGap,
  type ReadModelJobOutcome,
  type ReadModelFailure,
  type ReadModelJobReply,
  type ReadModelShowReply,
} from '@metad/contract';
import { describeModelError } from '@metad/diagnosis/health/read-model-problems.js';
import {
  EXIT_CODES,
  isTransientError,
  NoRespondersError,
  type ExitCode,
} from '@metad/terminal/errors.js';
import { fieldColumn, fieldColumns, type OutputTableRow } from '../output/table.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { showProgressUntilDone, type JobProgress } from './follow-job.js';
import type { ModelJob } from './model-jobs.js';

/** A handler is retried, so a job is given up only after it has been failing for this long. */
const failingMsMax = 15_000;

const DIFFERENCE_COLUMNS = [
  ...fieldColumns('table', 'key'),
  fieldColumn('row', 'type'),
  fieldColumn('columns'),
];

interface Result extends Partial<Pick<ReadModelJobOutcome, 'report'>> {
  /** The job of a model that is `failing` or `waiting` has not ended, but needs an administrator. */
  readonly state: 'done' | 'failed' | 'failing' | 'waiting';
  readonly reason?: string | null;
  /** Set if the model can be resumed instead. */
  readonly gapIfResumed?: ReadModelGap;
}

/** Shows the progress of a read model's job, prints its result, and sets the exit code. */
export async function followModelJob(
  session: MetactlSession,
  verb: 'rebuild' | 'verify' | 'activate',
  { name, version, id, jobId }: ReadModelJobReply,
): Promise<void> {
  const { printer, namespace } = session;
  const job = { namespace, name, version, id, jobId };
  const startedAt = performance.now();
  const { result } = await followUntilStopped(session, `${verb} ${name}`, job);
  const seconds = Number(((performance.now() - startedAt) / 1_000).toFixed(1));
  const about = { model: name, version };
  if (printer.format !== 'table') printer.value({ ...about, ...result, seconds, jobId });
  else printer.record({ ...about, ...verdictOf(verb, result), seconds, jobId });
  const differences = result.report?.firstDifferences ?? [];
  if (printer.format === 'table' && differences.length > 0) {
    printer.text('');
    printer.rows(differences, DIFFERENCE_COLUMNS);
  }
  printRemedies(session, job, result);
  process.exitCode = exitCodeOfModelJob(verb, result);
}

interface StoppedJob {
  readonly result: Result;
  /** The reply from which the result was read. */
  readonly shown: ReadModelShowReply;
}

/** Shows the progress of a job until it has ended or needs an administrator. */
export function followUntilStopped(
  session: MetactlSession,
  title: string,
  selection: ModelJob,
): Promise<StoppedJob> {
  const { name, jobId } = selection;
  let workingAt = performance.now();
  const poll = async (): Promise<JobProgress<StoppedJob> | null> => {
    const shown = await session.admin('_any', 'read-model', 'show', selection).catch(ignoreAbsence);
    if (shown === null) return null;
    const job = shown.job?.jobId === jobId ? shown.job : null;
    if (job?.isFailing !== true) workingAt = performance.now();
    // Without a total there is no bar, which leaves the line to the error.
    const total = job?.isFailing ? Infinity : (job?.total ?? Infinity);
    const result = resultOf(shown, jobId, performance.now() - workingAt >= failingMsMax);
    return {
      counts: job && { done: job.done ?? job.handled, total },
      note: job?.isFailing ? `failing: ${describeModelError(shown)}` : '',
      result: result && { result, shown },
    };
  };
  const absence = `stopped waiting for job ${jobId}: no instance of read model ${name} has responded`;
  return showProgressUntilDone(title, poll, absence);
}

export function printRemedies(
  { printer }: MetactlSession,
  { namespace, name, version }: ModelJob,
  result: Result,
): void {
  const command = (action: string): string =>
    `metactl read-model ${action} ${name} --model-version ${version} -n ${namespace}`;
  if (result.state === 'waiting') printer.note(`to apply the new tables: ${command('activate')}`);
  if (result.gapIfResumed) printer.note(`to keep the rows and continue: ${command('resume')}`);
  if (result.state === 'failing')
    printer.note(`the job keeps trying; to pass the command: ${command('skip')}`);
}

/** Any instance continues a job, so the job outlasts a deployment of its service and a restart of a node. */
function ignoreAbsence(error: unknown): null {
  const isSilent =
    error instanceof MetadError &&
    (error.code === 'DEADLINE_EXCEEDED' || error.details['rule'] === 'read-model-missing');
  if (isSilent || isTransientError(error) || error instanceof NoRespondersError) return null;
  throw error;
}

function resultOf(shown: ReadModelShowReply, jobId: string, keepsFailing: boolean): Result | null {
  const { outcome, job, waitingReason, gapIfResumed } = shown;
  const choice = gapIfResumed ? { gapIfResumed } : {};
  if (outcome?.report) return { state: 'done', report: outcome.report };
  if (outcome?.error) return { state: 'failed', reason: outcome.error, ...choice };
  if (job?.jobId !== jobId)
    return { state: 'failed', reason: 'the model no longer knows how the job has ended' };
  if (job.isWaiting) return { state: 'waiting', reason: waitingReason, ...choice };
  return keepsFailing ? { state: 'failing', reason: describeModelError(shown) } : null;
}

export function verdictOf(
  verb: string,
  { state, reason, report }: Omit<Result, 'state'> & { readonly state: string },
): OutputTableRow {
  if (!report) return { state, ...(reason !== undefined && { reason }) };
  const { differingRows, notCompared, skippedEntries, firstSkipped } = report;
  const comparison = differingRows === 0 ? 'equal' : 'DIFFERS';
  return {
    state,
    [verb === 'verify' ? 'live tables' : 'tables before']:
      notCompared === null ? comparison : `not compared, because ${notCompared}`,
    ...((differingRows ?? 0) > 0 && {
      [verb === 'verify' ? 'differing rows' : 'changed rows']: differingRows,
    }),
    ...(skippedEntries > 0 && { 'skipped entries': skippedEntries }),
    ...(firstSkipped.length > 0 && {
      'first skipped': firstSkipped.map(describeSkippedRecords).join('; '),
    }),
    ...(report.outsideTables && { 'changed outside tables': report.outsideTables.join(', ') }),
  };
}

export const describeSkippedRecords = ({
  record,
  records,
}: Pick<ReadModelFailure, 'record' | 'records'>): string =>
  (records ?? [record]).map((one) => `${one?.kind} ${one?.id}`).join(', ');

export function exitCodeOfModelJob(verb: string, { state, report }: Result): ExitCode {
  if (state === 'failed' || state === 'failing') return EXIT_CODES.serverFault;
  const isSound = state === 'done' && (verb !== 'verify' || report?.differingRows === 0);
  return isSound ? EXIT_CODES.done : EXIT_CODES.degraded;
}
