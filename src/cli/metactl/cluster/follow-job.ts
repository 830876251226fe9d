import { setTimeout as sleep } from 'node:timers/promises';
import { MetadError, type DetailedJobReply } from '@metad/contract';
import { CliTimeoutError } from '../../errors.js';
import { ProgressBar } from '../../progress-bar.js';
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

/**
 * Displays the progress of a job until it ends, and returns its final status, even if the job
 * failed.
 */
export async function showJobProgressUntilDone(
  session: MetactlSession,
  node: string,
  jobId: string,
  title: string,
): Promise<JobRow> {
  const progress = new ProgressBar(title, 'entries');
  const startedAt = performance.now();
  let heardAt = startedAt;
  try {
    for (;;) {
      const facts: JobRow | null = await session
        .adminOrNull(node, 'job', 'show', { jobId })
        .catch(ignoreRestoring);
      if (facts !== null) {
        heardAt = performance.now();
        const note = facts.reason ?? (facts.state === 'running' ? '' : facts.state);
        progress.update(facts.done ?? 0, facts.total ?? 0, note, facts.remainingMs);
        if (hasJobEnded(facts)) return facts;
      } else if (performance.now() - heardAt > absenceMsMax) {
        throw new CliTimeoutError(
          `stopped waiting for job ${jobId}: node ${node} has not responded for ${absenceMsMax / 1_000} s`,
        );
      }
      const pollMs = (performance.now() - startedAt) * POLL.share;
      await sleep(Math.min(Math.max(pollMs, POLL.msMin), POLL.msMax));
    }
  } finally {
    progress.end();
  }
}

/** A node that is reopening its database answers RESTORING, and resumes its jobs afterwards. */
function ignoreRestoring(error: unknown): null {
  if (error instanceof MetadError && error.code === 'RESTORING') return null;
  throw error;
}
