import { MetadError, type AdminReply, type JobReply, type AdminOperations } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import type { WaitForJobOptions, AdminOptions } from '../client-options.js';
import { isTransient } from '../coordination/errors.js';
import { rejectOnAbort, waitOrAbort } from './abort.js';

interface Client {
  admin<Name extends 'job.show' | 'member.list'>(
    operation: Name,
    request: AdminOperations[Name]['request'],
    options?: AdminOptions,
  ): Promise<AdminOperations[Name]['reply']>;
}

const pollMs = 200;
/** How long a job may be unreachable. A node resumes its jobs after a restart. */
const absenceMsMax = 60_000;

/** See `MetadClient.waitForJob`. */
export async function waitForJob(
  client: Client,
  clock: Clock,
  jobId: string,
  { signal, onProgress }: WaitForJobOptions,
): Promise<JobReply> {
  let node = '_any';
  for (let seenAt = clock.monotonic(); ; await waitOrAbort(clock, pollMs, signal)) {
    signal?.throwIfAborted();
    let job: JobReply;
    try {
      job = await rejectOnAbort(readJob(client, jobId, node), signal);
    } catch (error) {
      if (!isTransient(error) || clock.monotonic() - seenAt > absenceMsMax) throw error;
      // A node that shares the schema can report that the job of a lost node has ended.
      node = '_any';
      continue;
    }
    node = job.node;
    seenAt = clock.monotonic();
    onProgress?.(job);
    const { state, kind, projection, reason } = job;
    if (state === 'done' || state === 'ready') return job;
    if (state === 'failed' || state === 'cancelled') {
      const outcome = `${state === 'failed' ? 'failed' : 'was cancelled'}${reason ? `: ${reason}` : ''}`;
      throw new Error(`job ${jobId} (${kind} ${projection}) ${outcome}`, { cause: job });
    }
  }
}

/** Asks every member if `first` lacks the job, because nodes may have separate schemas, or none. */
async function readJob(client: Client, jobId: string, first: string): Promise<JobReply> {
  const ask = (node: string): Promise<JobReply> => client.admin('job.show', { jobId }, { node });
  try {
    return await ask(first);
  } catch (error) {
    if (!(error instanceof MetadError) || !['NOT_FOUND', 'RULE_VIOLATED'].includes(error.code))
      throw error;
    const reply: unknown = await client.admin('member.list', {});
    const { items } = reply as AdminReply<'member.list'>;
    return Promise.any(items.map(({ node }) => ask(node))).catch(({ errors }: AggregateError) => {
      throw errors.find(isTransient) ?? error;
    });
  }
}
