/** Finds the job of a read model by its id alone, and describes it as the `job` subcommands print jobs. */
import {
  ALL_NAMESPACES,
  isJobIdOf,
  JOB_CANCELLED_ERROR,
  MetadError,
  type ReadModelJobReport,
  type ReadModelShowReply,
  type ReadModelSummary,
} from '@metad/contract';
import { describeModelError } from '@metad/diagnosis/health/read-model-problems.js';
import { NoRespondersError, NotPermitted } from '@metad/terminal/errors.js';
import type { OutputTableRow } from '../output/table.js';
import type { MetactlSession } from '../session/metactl-session.js';

/** Selects a job in a request to `read-model.show` or `read-model.cancel`. */
export interface ModelJob extends Pick<ReadModelSummary, 'namespace' | 'name' | 'version' | 'id'> {
  readonly jobId: string;
}

export type ModelJobRow = OutputTableRow & {
  readonly kind: string;
  /** `ready` means that the result waits for its activation, as in a projection's job. */
  readonly state: 'running' | 'failing' | 'ready' | 'done' | 'failed' | 'cancelled';
  readonly reason?: string | null;
  readonly report?: ReadModelJobReport;
};

/** Returns null if no read model has the job, or if this user or cluster cannot list read models. */
export async function findModelJob(
  session: MetactlSession,
  jobId: string,
): Promise<ModelJob | null> {
  // The selected namespace comes first, because the list of all namespaces is limited.
  for (const namespace of new Set([session.namespaceOrNull ?? ALL_NAMESPACES, ALL_NAMESPACES])) {
    const listed = await session
      .admin('_any', 'read-model', 'list', { namespace })
      .catch(ignoreRefusal);
    if (listed === null) return null;
    const owner = listed.items.find(({ id, job }) => job?.jobId === jobId || isJobIdOf(id, jobId));
    if (owner !== undefined) {
      const { name, version, id } = owner;
      return { namespace: owner.namespace, name, version, id, jobId };
    }
    if (listed.left > 0 || listed.unavailablePartitions.length > 0)
      session.printer.note(
        "not all read models could be searched for the job; pass its model's namespace with -n",
      );
  }
  return null;
}

/** A user who may see the jobs of projections need not have the permission to list read models. */
function ignoreRefusal(error: unknown): null {
  const isRefused =
    error instanceof MetadError ? error.status < 500 : error instanceof NotPermitted;
  if (isRefused || error instanceof NoRespondersError) return null;
  throw error;
}

export async function readModelJob(session: MetactlSession, job: ModelJob): Promise<ModelJobRow> {
  return describeModelJob(job, await session.admin('_any', 'read-model', 'show', job));
}

/** Throws NOT_FOUND if the model does not know the job. */
export function describeModelJob(
  { jobId, namespace, name, version }: ModelJob,
  shown: ReadModelShowReply,
): ModelJobRow {
  const { job, outcome, waitingReason } = shown;
  const about = (kind: string) => ({ jobId, kind, namespace, model: name, version });
  if (outcome !== null) {
    const { type, report, error: reason } = outcome;
    if (report !== null) return { ...about(type), state: 'done', report };
    return {
      ...about(type),
      state: reason === JOB_CANCELLED_ERROR ? 'cancelled' : 'failed',
      reason,
    };
  }
  if (job?.jobId !== jobId) {
    const message = `version ${version} of read model ${name} does not know job ${jobId}; it remembers only its latest jobs`;
    throw new MetadError('NOT_FOUND', message);
  }
  const { type, done, total, handled, lag: distance } = job;
  const counts = { done, total, handled, distance };
  if (job.isWaiting) return { ...about(type), state: 'ready', ...counts, reason: waitingReason };
  if (!job.isFailing) return { ...about(type), state: 'running', ...counts };
  return { ...about(type), state: 'failing', ...counts, reason: describeModelError(shown) };
}
