import { MetadError, type AdminReply, groupJobsMax } from '@metad/contract';
import type { MetactlSession } from '../session/metactl-session.js';

type StartedJobs = AdminReply<'projection.rebuild'>;

/** A projection with the id of its job, or with the reason why the job did not start. */
type JobStart = { readonly name: string } & (
  | { readonly jobId: string }
  | { readonly error: { readonly message: string } }
);

/**
 * Starts a job for each projection, in groups that share a replay. The next group starts when the
 * caller has consumed the jobs of the previous one.
 */
export async function* startJobs(
  session: MetactlSession,
  node: string,
  { verb, request }: { readonly verb: string; readonly request: object },
  names: readonly string[],
): AsyncGenerator<JobStart> {
  const remaining = new Set(names);
  let groupSize = groupJobsMax;
  const start = async (name: string): Promise<JobStart[]> => {
    const others = [...remaining].slice(1, groupSize);
    const body = { name, ...request, ...(others.length > 0 && { with: others }) };
    try {
      const reply = (await session.admin(node, 'projection', verb, body)) as unknown as StartedJobs;
      // The jobs that the node had no time to start remain for the next group.
      const tried = (reply.with ?? []).filter(
        (one) => !('error' in one) || one.error.code !== 'OVERLOADED',
      );
      return [{ name, jobId: reply.jobId }, ...tried];
    } catch (error) {
      const isRejected = error instanceof MetadError && error.code === 'INVALID_ARGUMENT';
      if (!isRejected || others.length === 0) return [{ name, error: error as Error }];
      // A rebuild of several schemas in turn rejects the field `with`.
      groupSize = 1;
      return start(name);
    }
  };
  for (const name of remaining) {
    for (const job of await start(name)) {
      remaining.delete(job.name);
      yield job;
    }
  }
}
