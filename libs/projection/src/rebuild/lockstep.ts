import type { Clock } from '@metad/foundation';
import type { ProjectionJobThrottle } from './job-throttle.js';
import { pollIntervalMs } from './rebuild-targets.js';

/** Maximum time for which the other jobs wait for a job that makes no progress. */
export const stalledMsMax = 10_000;

/** A piece of work that several jobs need. Steps at the same position must do the same work. */
interface Step<Input, Result> {
  /** Steps run in ascending order of their positions. */
  readonly position: readonly [major: number, minor: number];
  readonly input: Input;
  /** Receives the inputs of all the jobs that have requested the step. */
  run(inputs: readonly Input[]): Promise<Result>;
}

interface Request extends Step<unknown, unknown> {
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

const compare = ({ position: one }: Request, { position: other }: Request): number =>
  one[0] - other[0] || one[1] - other[1];

/**
 * Lets jobs share steps without buffering their results. When every job has requested its next
 * step, the lowest step runs once for all the jobs that need it. A job that is behind therefore
 * catches up first. No job waits for one that is paused, ending or stalled.
 *
 * A job is identified by its throttle, and requests one step at a time.
 */
export class Lockstep {
  /** The time at which each job last made progress. */
  private readonly progressAt = new Map<ProjectionJobThrottle, number>();
  private readonly requests = new Map<ProjectionJobThrottle, Request>();
  private state: 'joining' | 'waiting' | 'running' = 'joining';
  private isPolling = false;

  constructor(private readonly clock: Clock) {}

  join(job: ProjectionJobThrottle): void {
    this.progressAt.set(job, this.clock.monotonic());
  }

  /** Allows the first step to run. Call this method when all jobs have joined. */
  start(): void {
    this.state = 'waiting';
    this.advance();
  }

  get size(): number {
    return this.progressAt.size;
  }

  has(job: ProjectionJobThrottle): boolean {
    return this.progressAt.has(job);
  }

  recordProgress(job: ProjectionJobThrottle): void {
    if (this.has(job)) this.join(job);
  }

  leave(job: ProjectionJobThrottle): void {
    this.progressAt.delete(job);
    this.advance();
  }

  /** Returns the result of a step. Throws without waiting for the step if the job is ended. */
  async request<Input, Result>(
    job: ProjectionJobThrottle,
    step: Step<Input, Result>,
  ): Promise<Result> {
    await job.turn();
    return new Promise<Result>((resolve, reject) => {
      this.requests.set(job, { ...step, resolve, reject });
      this.advance();
    });
  }

  private advance(): void {
    for (const [job, request] of this.requests) {
      if (!job.isEnding) continue;
      this.requests.delete(job);
      job.turn().catch((error: unknown) => request.reject(error));
    }
    const [lowest] = [...this.requests.values()].sort(compare);
    if (!lowest) return;
    this.poll();
    if (this.state === 'waiting' && this.haveAllRequested()) void this.run(lowest);
  }

  private haveAllRequested(): boolean {
    const stalledBefore = this.clock.monotonic() - stalledMsMax;
    return [...this.progressAt].every(
      ([job, at]) => this.requests.has(job) || job.isPaused || job.isEnding || at < stalledBefore,
    );
  }

  /** Schedules another check, because no call announces that a job is paused, ended or stalled. */
  private poll(): void {
    if (this.isPolling) return;
    this.isPolling = true;
    this.clock.after(pollIntervalMs, () => {
      this.isPolling = false;
      this.advance();
    });
  }

  private async run(step: Request): Promise<void> {
    this.state = 'running';
    const served = [...this.requests].filter(([, request]) => compare(request, step) === 0);
    const [outcome] = await Promise.allSettled([step.run(served.map(([, { input }]) => input))]);
    for (const [job, request] of served) {
      this.requests.delete(job);
      this.recordProgress(job);
      if (outcome.status === 'fulfilled') request.resolve(outcome.value);
      else request.reject(outcome.reason);
    }
    this.state = 'waiting';
  }
}
