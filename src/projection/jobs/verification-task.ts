import {
  ProjectionRebuilder,
  type JobGroupMember,
  type ProjectionJobThrottle,
  type ProjectionVersion,
  type VerificationReport,
} from '@metad/projection';
import type { Job } from './job-store.js';
import type { JobOutcome, JobTask } from './job-task.js';
import type { ProjectionJobDependencies } from './jobs-ports.js';
import type { ProjectionLookup } from './projection-lookup.js';
import { verifyLiveProjectionTables } from './verify-live-version.js';

/** Checks a projection's live tables. The job ends as `done` also if it finds a defect. */
export class VerificationTask implements JobTask {
  readonly rebuilder = null;

  constructor(
    private readonly ports: ProjectionJobDependencies,
    private readonly lookup: ProjectionLookup,
    private readonly job: Job,
    private readonly throttle: ProjectionJobThrottle,
    private readonly member?: JobGroupMember,
  ) {}

  async run(): Promise<JobOutcome> {
    const verification = await this.verifyTables();
    return { state: 'done', reason: describeDefect(verification), report: { verification } };
  }

  private verifyTables(): Promise<VerificationReport> {
    const { ports, job, throttle, member } = this;
    const live = (): ProjectionVersion => this.lookup.requireLive(job.projection);
    // This rebuilder writes nothing. It only retries after the same errors as a rebuild does.
    const retrier = new ProjectionRebuilder(ports, live(), throttle, job.options);
    return retrier.withRetry(() => verifyLiveProjectionTables(ports, live, throttle, member));
  }
}

/** Returns the most serious defect, or null if the verification has passed. */
function describeDefect(report: VerificationReport): string | null {
  if (report.missedErasures) return 'the table holds erased rows';
  if (report.partitions.some(({ equal }) => !equal)) return 'rows differ';
  if (report.missingCheckpoints) return 'checkpoints are missing';
  if (report.viewDefects) return report.viewDefects.join('; ');
  return report.missingIndexes.length > 0 ? 'indexes are missing' : null;
}
