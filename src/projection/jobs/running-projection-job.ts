import type { Clock } from '@metad/foundation';
import type { ProjectionJobThrottle, ProjectionRebuilder } from '@metad/projection';
import type { Job } from './job-store.js';

/** Weight of the newest measurement in the moving average of a job's rate. */
const smoothing = 0.3;

/** A job that is running in this process, with its throttle and its measured rate. */
export class RunningProjectionJob {
  private lastDone = -1;
  private lastAt: number;
  private isComplete = false;

  constructor(
    readonly job: Job,
    readonly pace: ProjectionJobThrottle,
    readonly run: ProjectionRebuilder | null,
    private readonly clock: Clock,
  ) {
    this.lastAt = clock.monotonic();
    if (job.state === 'paused') pace.pause();
  }

  /** Updates the job's progress, rate and remaining time. Called every second and on request. */
  measure(): void {
    const progress = this.run?.progress();
    if (!progress || this.isComplete) return;
    const { job } = this;
    const now = this.clock.monotonic();
    const elapsed = (now - this.lastAt) / 1_000;
    job.done = progress.done;
    job.total = progress.total;
    if (job.state === 'running') job.reason = progress.reason;
    if (elapsed < 0.5) return;
    if (this.lastDone >= 0) {
      const rate = Math.max(0, progress.done - this.lastDone) / elapsed;
      job.rate = job.rate === 0 ? rate : job.rate + smoothing * (rate - job.rate);
    }
    this.lastDone = progress.done;
    this.lastAt = now;
    const left = job.total - job.done;
    job.remainingMs = job.rate > 0.01 ? (left / job.rate) * 1_000 : left === 0 ? 0 : null;
  }

  /**
   * Records the final progress of a job that has succeeded. Log entries that arrive after a rebuild
   * has activated its tables are no longer part of its work, so they must not add to the total.
   */
  complete(): void {
    if (this.run === null) return;
    this.measure();
    this.isComplete = true;
    this.job.total = this.job.done;
    this.job.remainingMs = 0;
  }
}
