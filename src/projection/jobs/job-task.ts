import type { ProjectionRebuilder } from '@metad/projection';
import type { Job } from './job-store.js';

export type JobOutcome = Pick<Job, 'state' | 'reason' | 'report'>;

/** The work of one kind of job. `ActiveJobs` runs it, and stores its progress and its outcome. */
export interface JobTask {
  /** The rebuilder whose progress the job reports, or null if the job writes no tables. */
  readonly rebuilder: ProjectionRebuilder | null;
  /** Throws `RunSuspended` or `RunCancelled` if the job's throttle is ended. */
  run(): Promise<JobOutcome>;
}
