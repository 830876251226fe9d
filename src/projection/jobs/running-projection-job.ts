import type { Clock } from '@metad/foundation';
import {
  describeRates,
  type JobGroupMember,
  type ProjectionJobThrottle,
  type ProjectionRebuilder,
} from '@metad/projection';
import type { Job } from './job-store.js';

/** The period over which the rates of a job and of the log are averaged. */
const windowMs = 10_000;
const sampleIntervalMs = 500;
/** A job reports that it is not catching up only after it has applied entries for this long. */
const behindMsMin = 3_000;

interface Sample {
  readonly at: number;
  readonly done: number;
  readonly total: number;
}

/** A job that is running in this process, with its throttle and its measured rate. */
export class RunningProjectionJob {
  /** The job's progress during the last `windowMs`, oldest first. */
  private readonly samples: Sample[] = [];
  /** The last time at which the job was paused or did other work than applying entries. */
  private interruptedAt: number;
  private isComplete = false;

  constructor(
    readonly job: Job,
    readonly pace: ProjectionJobThrottle,
    readonly run: ProjectionRebuilder | null,
    private readonly clock: Clock,
    readonly member?: JobGroupMember,
  ) {
    this.interruptedAt = clock.monotonic();
    if (job.state === 'paused') pace.pause();
  }

  /** Updates the job's progress, rate and remaining time. Called every second and on request. */
  measure(): void {
    const progress = this.run?.progress();
    if (!progress || this.isComplete) return;
    const { job } = this;
    const { done, total } = progress;
    const at = this.clock.monotonic();
    if (!progress.isCatchingUp || progress.reason !== null) this.interruptedAt = at;
    const oldest = this.addSample({ at, done, total });
    const seconds = Math.max(at - oldest.at, sampleIntervalMs) / 1_000;
    const writeRate = Math.max(0, total - oldest.total) / seconds;
    job.done = done;
    job.total = total;
    job.rate = Math.max(0, done - oldest.done) / seconds;
    // The log grows while the job runs, so the job catches up at its own rate minus the write rate.
    const catchUpRate = job.rate - writeRate;
    job.remainingMs =
      done === total ? 0 : catchUpRate > 0.01 ? ((total - done) / catchUpRate) * 1_000 : null;
    if (job.state !== 'running') return;
    const isBehind =
      job.remainingMs === null && writeRate > 0 && at - this.interruptedAt >= behindMsMin;
    job.reason = isBehind ? this.describeLag(writeRate) : progress.reason;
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

  /** Records a sample if one is due, and returns the oldest sample within about `windowMs`. */
  private addSample(sample: Sample): Sample {
    const { samples } = this;
    if (sample.at - (samples.at(-1)?.at ?? -Infinity) >= sampleIntervalMs) samples.push(sample);
    while (sample.at - (samples[1]?.at ?? Infinity) >= windowMs) samples.shift();
    return samples[0] ?? sample;
  }

  private describeLag(writeRate: number): string {
    const { throttle } = this.job.options;
    const limit = throttle === null ? '' : ` at its throttle of ${throttle} changes per second`;
    return `the job is not catching up${limit}: ${describeRates(this.job.rate, writeRate)}`;
  }
}
