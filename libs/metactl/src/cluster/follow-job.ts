import { setTimeout as sleep } from 'node:timers/promises';
import { MetadError, type DetailedJobReply } from '@metad/contract';
import { CliTimeoutError } from '@metad/terminal/errors.js';
import { ProgressBar } from '@metad/terminal/progress-bar.js';
import type { OutputTableRow } from '../output/table.js';
import type { MetactlSession } from '../session/metactl-session.js';

/** A job as metactl prints it. A job that could not be started has no progress and no report. */
export type JobRow = OutputTableRow &
  Pick<DetailedJobReply, 'state' | 'reason'> &
  Partial<Pick<DetailedJobReply, 'done' | 'total' | 'remainingMs' | 'report'>>;

/** Within these limits, the interval between polls is a share of the time that the job has taken. */
const POLL = { share: 0.03, msMin: 25, msMax: 200 };
/**
 * How long to wait for an unreachable node before giving up. A node resumes its jobs after a
 * restart.
 */
const absenceMsMax = 60_000;
/**
 * Job states that end the wait. `ready` means that a rebuilt projection is waiting for manual
 * activation.
 */
const ENDED = new Set(['done', 'ready', 'failed', 'cancelled']);
export const hasJobEnded = ({ state }: JobRow): boolean => ENDED.has(state);

/** What one poll has found. A job has ended, for its follower, once it has a `result`. */
export interface JobProgress<Result> {
  /** Null if the job has ended without final counts. Its progress line is then removed. */
  readonly counts: {
    readonly done: number;
    readonly total: number;
    readonly remainingMs?: number | null | undefined;
  } | null;
  readonly note: string;
  readonly result: Result | null;
}

/**
 * Displays a job's progress until it has a result. Without a title it only waits. `poll` returns null
 * if nobody answers.
 */
export async function showProgressUntilDone<Result>(
  title: string | null,
  poll: () => Promise<JobProgress<Result> | null>,
  absenceMessage: string,
): Promise<Result> {
  const bar = title === null ? null : new ProgressBar(title, 'entries');
  const startedAt = performance.now();
  let heardAt = startedAt;
  let hasCounts = true;
  let isFirst = true;
  try {
    for (;;) {
      const progress = await poll();
      if (progress !== null) {
        heardAt = performance.now();
        const { counts, note, result } = progress;
        hasCounts = counts !== null;
        // `job wait` joins a job that may have run for long.
        if (isFirst && counts !== null && result === null) bar?.beginAt(counts.done);
        isFirst = false;
        if (counts !== null) bar?.update(counts.done, counts.total, note, counts.remainingMs);
        if (result !== null) return result;
      } else if (performance.now() - heardAt > absenceMsMax) {
        throw new CliTimeoutError(`${absenceMessage} for ${absenceMsMax / 1_000} s`);
      }
      const pollMs = (performance.now() - startedAt) * POLL.share;
      await sleep(Math.min(Math.max(pollMs, POLL.msMin), POLL.msMax));
    }
  } finally {
    if (hasCounts) bar?.end();
    else bar?.erase();
  }
}

/** Follows a projection's job, and returns its final status, even if the job failed. */
export function showJobProgressUntilDone(
  session: MetactlSession,
  node: string,
  jobId: string,
  title: string | null,
): Promise<JobRow> {
  const poll = async (): Promise<JobProgress<JobRow> | null> => {
    const job: JobRow | null = await session
      .adminOrNull(node, 'job', 'show', { jobId })
      .catch(ignoreRestoring);
    if (job === null) return null;
    const { done, total, remainingMs, reason, state } = job;
    const note = reason ?? (state === 'running' ? '' : state);
    const counts = { done: done ?? 0, total: total ?? 0, remainingMs };
    return { counts, note, result: hasJobEnded(job) ? job : null };
  };
  const absence = `stopped waiting for job ${jobId}: node ${node} has not responded`;
  return showProgressUntilDone(title, poll, absence);
}

/** A node that is reopening its database answers RESTORING, and resumes its jobs afterwards. */
function ignoreRestoring(error: unknown): null {
  if (error instanceof MetadError && error.code === 'RESTORING') return null;
  throw error;
}
