import { MetadError } from '@metad/contract';
import { PeriodicTask } from '@metad/foundation';
import {
  DatabaseWentBack,
  describeFailure,
  isCompiledInProjection,
  JobGroupMember,
  ProjectionJobThrottle,
  ProjectionVersion,
  RunCancelled,
  RunSuspended,
  VerificationFailed,
  type JobGroup,
} from '@metad/projection';
import { loadJob, saveJob, saveJobOutcome, saveJobProgress, type Job } from './job-store.js';
import type { JobOutcome, JobTask } from './job-task.js';
import type { ProjectionJobDependencies } from './jobs-ports.js';
import type { ProjectionLookup } from './projection-lookup.js';
import { RebuildTask } from './rebuild-task.js';
import { RollingRebuild } from './rolling-rebuild.js';
import { RunningProjectionJob } from './running-projection-job.js';
import { VerificationTask } from './verification-task.js';
import type { VersionCleaner } from './version-cleaner.js';

const measureMs = 1_000;
const STOPPING = 'the node is stopping; the job will resume when the node restarts';

/**
 * The jobs that run in this process. It runs each job's task, pauses or ends it on request, and
 * stores its progress and its outcome.
 */
export class ActiveJobs {
  private readonly runs = new Map<string, RunningProjectionJob>();
  private readonly rollOuts = new Map<string, RollingRebuild>();
  private readonly working = new Set<Promise<void>>();
  private readonly saving: PeriodicTask;
  private stopped = false;

  /** @param onOutcomeSaved Called before a job is reported as ended. Must not reject. */
  constructor(
    private readonly ports: ProjectionJobDependencies,
    private readonly lookup: ProjectionLookup,
    private readonly cleaner: VersionCleaner,
    private readonly onOutcomeSaved: () => Promise<void>,
  ) {
    this.saving = new PeriodicTask(ports.clock, measureMs, () => this.saveProgress());
  }

  get isStopped(): boolean {
    return this.stopped;
  }

  startSavingProgress(): void {
    this.saving.start();
  }

  /** Suspends each job after its current batch of rows. */
  async stop(): Promise<void> {
    this.stopped = true;
    for (const { pace } of this.runs.values()) pace.end(new RunSuspended(STOPPING));
    for (const rollOut of this.rollOuts.values()) rollOut.suspend();
    await Promise.all([...this.working, this.saving.stop()]);
  }

  find(jobId: string): Job | undefined {
    return (this.runs.get(jobId) ?? this.rollOuts.get(jobId))?.job;
  }

  /** Updates the progress of a job, if it runs here. */
  measure(jobId: string): void {
    this.runs.get(jobId)?.measure();
  }

  /** Returns true if a job works on the projection's tables. A roll-out only starts such jobs. */
  hasJobFor(projection: string): boolean {
    return [...this.runs.values()].some(({ job }) => job.projection === projection);
  }

  hasRollOutFor(projection: string): boolean {
    return [...this.rollOuts.values()].some(({ job }) => job.projection === projection);
  }

  /** Runs a stored rebuild, rollback or verification in the background. */
  launch(job: Job, group?: JobGroup): void {
    const { clock } = this.ports;
    const throttle = new ProjectionJobThrottle(clock, job.options.throttle, group?.budget);
    if (this.stopped) throttle.end(new RunSuspended(STOPPING));
    const member = group && this.join(group, job, throttle);
    const task = this.createTask(job, throttle, member);
    const run = new RunningProjectionJob(job, throttle, task.rebuilder, clock, member);
    this.runs.set(job.jobId, run);
    this.track(this.work(run, task), () => this.runs.delete(job.jobId));
  }

  /** Runs a stored roll-out in the background. */
  launchRollOut(job: Job): void {
    const rollOut = new RollingRebuild(job, this.ports);
    this.rollOuts.set(job.jobId, rollOut);
    this.track(rollOut.ended, () => this.rollOuts.delete(job.jobId));
  }

  async pause(jobId: string): Promise<Job> {
    const rollOut = this.rollOuts.get(jobId);
    if (rollOut) return rollOut.sendToCurrentNode('pause').then(() => rollOut.job);
    const run = this.requireRun(jobId);
    run.pace.pause();
    run.job.state = 'paused';
    run.job.reason = 'paused';
    await saveJob(this.ports.database, run.job);
    return run.job;
  }

  async resume(jobId: string): Promise<Job> {
    const rollOut = this.rollOuts.get(jobId);
    if (rollOut) return rollOut.sendToCurrentNode('resume').then(() => rollOut.job);
    const run = this.requireRun(jobId);
    run.job.state = 'running';
    run.job.reason = null;
    run.pace.resume();
    await saveJob(this.ports.database, run.job);
    return run.job;
  }

  /** Cancels a job and waits until it has ended. Returns null if the job does not run here. */
  cancel(jobId: string): Promise<Job> | null {
    const rollOut = this.rollOuts.get(jobId);
    if (rollOut) return rollOut.cancel().then(() => rollOut.job);
    const run = this.runs.get(jobId);
    return run ? this.cancelRun(run) : null;
  }

  async cancelJobsFor(projection: string): Promise<void> {
    for (const run of this.runs.values()) {
      if (run.job.projection === projection) await this.cancelRun(run);
    }
  }

  private async cancelRun({ pace, job }: RunningProjectionJob): Promise<Job> {
    pace.end(new RunCancelled('cancelled'));
    while (this.runs.has(job.jobId)) await Promise.race(this.working);
    return job;
  }

  private createTask(job: Job, throttle: ProjectionJobThrottle, member?: JobGroupMember): JobTask {
    const { ports, lookup, cleaner } = this;
    if (job.kind === 'verify' || job.version === null)
      return new VerificationTask(ports, lookup, job, throttle, member);
    const version = new ProjectionVersion(lookup.requireDefinition(job.projection), job.version);
    return new RebuildTask(ports, lookup, cleaner, job, version, throttle, member);
  }

  private join(
    group: JobGroup,
    job: Job,
    throttle: ProjectionJobThrottle,
  ): JobGroupMember | undefined {
    const { handler } = this.lookup.requireDefinition(job.projection);
    // A verification of the history needs no state, so it has nothing to share.
    if (job.kind === 'verify' && !handler.rowsOf) return undefined;
    return new JobGroupMember(group, throttle, this.ports.source, handler.kind ?? null);
  }

  /** Makes `stop` wait for a job's work, and calls `forget` when the work has ended. */
  private track(work: Promise<void>, forget: () => void): void {
    const working = work.finally(() => {
      forget();
      this.working.delete(working);
    });
    this.working.add(working);
  }

  /**
   * Runs a job and saves its final state. The job is reported as running until that state has been
   * saved.
   */
  private async work(run: RunningProjectionJob, task: JobTask): Promise<void> {
    const { job } = run;
    const ended = await this.perform(run, task);
    task.rebuilder?.release();
    run.member?.leave();
    if (ended === null) return;
    if (ended.state === 'done') run.complete();
    else run.measure();
    await saveJobOutcome(this.ports, { ...job, ...ended }, () => this.stopped);
    if (!this.stopped) await this.onOutcomeSaved();
    Object.assign(job, ended);
  }

  /**
   * Runs a job and returns its final state and report. Returns null if the job was only interrupted
   * and will resume when the database is reopened.
   */
  private async perform(run: RunningProjectionJob, task: JobTask): Promise<JobOutcome | null> {
    const { job } = run;
    try {
      await this.lookup.waitForOpenTables(job.projection, () => run.pace.turn());
      return await task.run();
    } catch (error) {
      if (error instanceof RunSuspended || this.stopped) return null;
      if (error instanceof RunCancelled) {
        await this.cleaner.tryDrop(job);
        return { state: 'cancelled', reason: null, report: null };
      }
      if (await this.wasDroppedWithKind(job))
        return { state: 'cancelled', reason: null, report: null };
      const reason = describeFailure(error);
      this.ports.onTrouble(`${job.kind} of ${job.projection} failed: ${reason}`, error);
      // The database has lost committed rows. Leave the job unfinished: the node reopens the
      // database, and the job then resumes from the stored checkpoints.
      if (error instanceof DatabaseWentBack) return null;
      const report = error instanceof VerificationFailed ? { verification: error.report } : null;
      return { state: 'failed', reason, report };
    }
  }

  /**
   * Returns true if another node has learned of a kind's removal first, and has dropped the kind's tables
   * and jobs. The job's error is then no sign that the database has lost commits.
   */
  private async wasDroppedWithKind({ jobId, projection }: Job): Promise<boolean> {
    const definition = this.ports.definitions().find(({ name }) => name === projection);
    if (definition && isCompiledInProjection(definition)) return false;
    return loadJob(this.ports.database, jobId).then(
      (stored) => !stored,
      () => false,
    );
  }

  /** Saves the progress of all running jobs. If the database is unreachable, it is saved later. */
  private async saveProgress(): Promise<void> {
    for (const run of this.runs.values()) {
      run.measure();
      const isAtWork = await saveJobProgress(this.ports.database, run.job).catch(() => true);
      if (!isAtWork)
        run.pace.end(new RunSuspended('another node or process has marked this job as ended'));
    }
    for (const rollOut of this.rollOuts.values()) {
      const isAtWork = await saveJobProgress(this.ports.database, rollOut.job).catch(() => true);
      if (!isAtWork) rollOut.suspend();
    }
  }

  private requireRun(jobId: string): RunningProjectionJob {
    const run = this.runs.get(jobId);
    if (run) return run;
    throw new MetadError('NOT_FOUND', `job ${jobId.slice(0, 64)} is not running on this node`);
  }
}
