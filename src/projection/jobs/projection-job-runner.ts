import { delay, PeriodicTask, type PartitionId } from '@metad/foundation';
import { MetadError } from '@metad/contract';
import {
  listProjectionVersions,
  liveProjectionVersions,
  DatabaseWentBack,
  DECLARATION_CHANGED_REASON,
  describeFailure,
  hasOtherDeclaration,
  createProjectionVersion,
  IndexBuildFailed,
  JobGroup,
  JobGroupMember,
  ProjectionJobThrottle,
  type PartitionRecordsAtLogIndex,
  type ProjectionDefinition,
  ProjectionVersion,
  ProjectionRebuilder,
  retireForeignVersions,
  RunCancelled,
  RunSuspended,
  type SqlSession,
  VerificationFailed,
  type VerificationReport,
} from '@metad/projection';
import { verifyErasures } from '../erasure/missed-erasures.js';
import { VersionCleaner } from './version-cleaner.js';
import { findInheritedHistory, keepLiveHistory } from './inherited-history.js';
import { RunningProjectionJob } from './running-projection-job.js';
import {
  ABANDONED_JOB_REASON,
  acquireProjectionBuildLock,
  endAbandonedJob,
  insertJob,
  isJobUnfinished,
  loadJob,
  loadJobs,
  loadUnfinishedJobs,
  newJob,
  saveJob,
  saveJobOutcome,
  saveJobProgress,
  type Job,
  type ProjectionJobOptions,
} from './job-store.js';
import type { ProjectionJobDependencies } from './jobs-ports.js';
import { countLostHistoryRows } from './lost-history.js';
import { loadVerificationStatuses, type VerificationStatus } from './verification-status.js';
import {
  RollingRebuild,
  createPendingNodeRebuild,
  findNodesWithOtherSchemas,
} from './rolling-rebuild.js';
import { verifyLiveProjectionTables } from './verify-live-version.js';

type JobOutcome = Pick<Job, 'state' | 'reason' | 'report'>;

const historyMax = 200;
const measureMs = 1_000;
/** Interval at which a node looks for abandoned jobs and for the verifications of other nodes. */
const refreshMs = 15_000;
/** Maximum time for which a request waits until this node has opened a projection's live tables. */
const openWaitMsMax = 2_000;
const openPollIntervalMs = 100;
const COPIED_DAMAGE =
  'the new table does not match the checkpoint of the old one; rows older than the log were copied, and may be wrong';
const STOPPING = 'the node is stopping; the job will resume when the node restarts';
const fromLog = { source: 'log', throttle: null, compareWithLive: true } as const;

async function assertLiveVersion(
  session: SqlSession,
  projection: string,
  expected: number | null,
): Promise<void> {
  const live = (await liveProjectionVersions(session)).get(projection) ?? null;
  if (live === expected) return;
  const message = `another node has just replaced the tables of ${projection}`;
  throw new MetadError('RULE_VIOLATED', message, { rule: 'one-job-per-projection' });
}

/**
 * Runs this node's projection jobs (rebuilds, rollbacks and verifications), at most one per
 * projection. Jobs are stored in the database. After a restart, a job resumes from the checkpoints
 * of the tables that it was building.
 */
export class ProjectionJobRunner {
  private readonly runs = new Map<string, RunningProjectionJob>();
  /**
   * Names of the projections whose new job is being written to the database and has not started
   * yet.
   */
  private readonly beginning = new Set<string>();
  private readonly rollOuts = new Map<string, RollingRebuild>();
  private readonly working = new Set<Promise<void>>();
  private readonly versions: VersionCleaner;
  private readonly saving: PeriodicTask;
  private readonly refreshing: PeriodicTask;
  private stopped = false;
  /** The latest result of `verifications`, for the metrics, which cannot wait for the database. */
  lastVerifications: readonly VerificationStatus[] = [];

  constructor(private readonly ports: ProjectionJobDependencies) {
    this.versions = new VersionCleaner(ports);
    this.saving = new PeriodicTask(ports.clock, measureMs, () => this.saveAll());
    this.refreshing = new PeriodicTask(ports.clock, refreshMs, async () => {
      // If the database is unreachable, the next round tries again.
      await this.failAbandoned().catch(() => undefined);
      await this.refreshVerifications();
    });
  }

  /** Resumes the jobs that a restart interrupted, and starts saving progress periodically. */
  async start(): Promise<void> {
    const known = new Set(this.ports.definitions().map(({ name }) => name));
    await this.refreshVerifications();
    const versions = await listProjectionVersions(this.ports.database);
    const resumed: Job[] = [];
    for (const job of await loadUnfinishedJobs(this.ports.database)) {
      if (job.node !== this.ports.node) continue;
      if (!known.has(job.projection)) {
        const reason = "the job's projection did not exist when the node restarted";
        await saveJob(this.ports.database, { ...job, state: 'failed', reason });
        continue;
      }
      if (job.kind === 'roll-out') {
        this.rollOut(job);
        continue;
      }
      const made = versions.find(
        (v) => v.projection === job.projection && v.version === job.version,
      );
      // Switching to the new tables is a job's last step apart from cleanup. If the job's tables
      // are already live, the job has therefore finished.
      const isOver = job.kind !== 'verify' && made?.state === 'live';
      if (isOver) await saveJob(this.ports.database, { ...job, state: 'done', reason: null });
      else if (await this.isOutdated(job)) {
        const reason = DECLARATION_CHANGED_REASON;
        await saveJob(this.ports.database, { ...job, state: 'failed', reason });
      } else resumed.push(job);
    }
    this.resumeInGroups(resumed);
    this.saving.start();
    this.refreshing.start();
  }

  private async isOutdated({ kind, projection, version }: Job): Promise<boolean> {
    if (kind === 'verify' || version === null) return false;
    return hasOtherDeclaration(this.ports.database, this.definition(projection), version);
  }

  /** Resumes jobs. Groups are not stored, so the jobs that could have started together form one. */
  private resumeInGroups(jobs: readonly Job[]): void {
    const keyOf = ({ jobId, kind, options }: Job): string =>
      kind === 'rollback' ||
      options.isAutomatic === true ||
      (options.throttle !== null && options.sharesThrottle !== true)
        ? jobId
        : `${kind} ${options.source} ${options.throttle}`;
    for (const key of new Set(jobs.map(keyOf))) {
      const alike = jobs.filter((job) => keyOf(job) === key);
      const group = alike.length > 1 ? new JobGroup(this.ports.clock) : undefined;
      for (const job of alike) this.begin(job, group);
      group?.start();
    }
  }

  /** Runs `start`, whose rebuilds or verifications share a replay if it passes them the group. */
  startTogether<T>(start: (group: JobGroup) => Promise<T>): Promise<T> {
    const group = new JobGroup(this.ports.clock);
    return start(group).finally(() => group.start());
  }

  /** Estimates the number of entries that a rebuild from the log replays. */
  countRetainedEntries(): number {
    const { source } = this.ports;
    return this.ports
      .partitions()
      .reduce((sum, one) => sum + source.head(one) - source.horizon(one).index, 0);
  }

  /**
   * Suspends each running job after its current batch of rows. The jobs resume when the projections
   * are started again.
   */
  async stop(): Promise<void> {
    this.stopped = true;
    for (const { pace } of this.runs.values()) pace.end(new RunSuspended(STOPPING));
    for (const rollOut of this.rollOuts.values()) rollOut.suspend();
    await Promise.all([...this.working, this.saving.stop(), this.refreshing.stop()]);
  }

  /** Returns a job, with its current progress if it is running. Throws NOT_FOUND. */
  async show(jobId: string): Promise<Job> {
    const run = this.runs.get(jobId);
    run?.measure();
    const atWork = run?.job ?? this.rollOuts.get(jobId)?.job;
    const job = atWork ?? (await loadJob(this.ports.database, jobId));
    if (!job) throw new MetadError('NOT_FOUND', `no job ${jobId.slice(0, 64)} on this node`);
    return job;
  }

  /**
   * If an unfinished job belongs to another node, returns an object that forwards requests about
   * the job to that node. Otherwise returns null.
   */
  async elsewhere(jobId: string): Promise<{ ask(verb: string): Promise<object> } | null> {
    const { node, peers } = this.ports;
    const job = await loadJob(this.ports.database, jobId);
    if (!job || !peers || job.node === node || !isJobUnfinished(job)) return null;
    return { ask: (verb) => peers.ask(job.node, 'job', verb, { jobId }) };
  }

  /**
   * Fails the jobs that no node will resume: those of nodes that are no longer members, and those
   * of this node that an older copy of the database has brought back.
   */
  async failAbandoned(): Promise<void> {
    const { database, node, peers } = this.ports;
    for (const job of await loadUnfinishedJobs(database)) {
      const hasOwner =
        job.node === node
          ? this.runs.has(job.jobId) || this.rollOuts.has(job.jobId)
          : (peers?.names() ?? this.ports.sharing()).includes(job.node);
      if (!hasOwner && !this.stopped) await this.endAbandoned(job, 'failed');
    }
  }

  /**
   * Ends a job, unless its node still saves its progress. As in `cancel`, the tables of a rebuild
   * are dropped, and those of a rollback remain the previous version.
   */
  private async endAbandoned(job: Job, state: 'failed' | 'cancelled'): Promise<Job> {
    const end = (session: SqlSession) => endAbandonedJob(session, job, state);
    const stored = (await this.ports.database.transaction(end, { durable: true })) ?? job;
    // A job that has failed by itself in the meantime keeps its tables for inspection.
    if (stored.reason !== ABANDONED_JOB_REASON || stored.state === 'done') return stored;
    const name = `${job.kind} of ${job.projection}`;
    this.ports.onTrouble(`${name} has ended, because node ${job.node} no longer runs it`, null);
    if (job.kind === 'rebuild')
      await this.versions
        .dropFailed(job)
        .catch((error: unknown) =>
          this.ports.onTrouble(`failed to drop the tables of the ${name}`, error),
        );
    return stored;
  }

  /** Returns the most recent jobs and all unfinished ones, newest first. */
  async list(): Promise<readonly Job[]> {
    const recent = await loadJobs(this.ports.database, historyMax);
    const unfinished =
      recent.length < historyMax ? [] : await loadUnfinishedJobs(this.ports.database);
    const kept = [...new Map([...recent, ...unfinished].map((job) => [job.jobId, job])).values()];
    return kept.map(
      (job) => this.runs.get(job.jobId)?.job ?? this.rollOuts.get(job.jobId)?.job ?? job,
    );
  }

  /** Returns what the verifications of each projection have found. */
  async verifications(): Promise<readonly VerificationStatus[]> {
    const { database, node } = this.ports;
    const names = this.ports.definitions().map(({ name }) => name);
    this.lastVerifications = await loadVerificationStatuses(database, node, names);
    return this.lastVerifications;
  }

  /** Updates `lastVerifications`. If the database is unreachable, the previous value remains. */
  private async refreshVerifications(): Promise<void> {
    await this.verifications().catch(() => undefined);
  }

  isBusy(projection: string): boolean {
    const isAtWork = [...this.runs.values()].some((run) => run.job.projection === projection);
    return isAtWork || this.beginning.has(projection);
  }

  /**
   * Starts a job that builds new tables for a projection while the live tables stay in use. Throws
   * NOT_FOUND for an unknown projection, or RULE_VIOLATED if a job is already running for it.
   *
   * @param expectedLive The live version that the caller has found to need a rebuild, or null if it
   * has found none. If another node has replaced that version since, RULE_VIOLATED is thrown.
   */
  rebuild(
    projection: string,
    wanted: ProjectionJobOptions,
    expectedLive?: number | null,
    group?: JobGroup,
  ): Promise<Job> {
    const make = async (definition: ProjectionDefinition): Promise<Job> => {
      if (wanted.compareWithLive) await this.requireOpenTables(projection);
      await this.versions.dropAbandoned(projection);
      const live = this.find(projection);
      const isAlike = live?.matchesDeclaration === true && live.fault?.kind !== 'foreign';
      const options = {
        ...wanted,
        compareWithLive: wanted.compareWithLive && isAlike,
        ...(group && wanted.throttle !== null && { sharesThrottle: true }),
      };
      return this.withBuildLock(projection, async (session) => {
        if (expectedLive !== undefined) await assertLiveVersion(session, projection, expectedLive);
        // CREATE INDEX cannot keep to a rate limit, so a throttled job maintains its indexes instead.
        const version = await createProjectionVersion(session, definition, options.source, {
          defersIndexes: options.throttle === null && this.ports.mayDeferIndexes?.() !== false,
        });
        const made = newJob(this.ports.node, 'rebuild', projection, version, options);
        return insertJob(session, made);
      });
    };
    return this.startExclusiveJob(projection, make, group);
  }

  /** Starts a rebuild on every node, one node at a time. Throws NOT_FOUND or RULE_VIOLATED. */
  async rebuildAll(
    projection: string,
    options: ProjectionJobOptions,
    group?: JobGroup,
  ): Promise<Job> {
    this.definition(projection);
    const { peers, node } = this.ports;
    const others = peers && (await findNodesWithOtherSchemas(peers, node, this.ports.sharing()));
    if (others?.length === 0) return this.rebuild(projection, options, undefined, group);
    // Roll-outs advance independently, so several of them would rebuild several nodes at once.
    if (group)
      throw new MetadError(
        'INVALID_ARGUMENT',
        'the field with excludes allNodes, unless all nodes share one schema',
      );
    const isRolling = [...this.rollOuts.values()].some(({ job }) => job.projection === projection);
    if (!others || isRolling) {
      const why = others
        ? 'is already being rebuilt on all nodes'
        : 'cannot be rebuilt on all nodes: this node cannot send requests to other nodes';
      throw new MetadError('RULE_VIOLATED', `${projection} ${why}`, {
        rule: 'one-job-per-projection',
      });
    }
    const report = { nodes: [node, ...others].sort().map(createPendingNodeRebuild) };
    const job: Job = { ...newJob(node, 'roll-out', projection, null, options), report };
    this.rollOut(await insertJob(this.ports.database, job));
    return job;
  }

  /**
   * Activates a finished rebuild that is in the state `ready`. Throws NOT_FOUND if there is none.
   */
  activate(projection: string): Promise<Job> {
    return this.startExclusiveJob(projection, async () => {
      const ready = (await this.list()).find(
        (job) => job.projection === projection && job.state === 'ready',
      );
      if (!ready)
        throw new MetadError('NOT_FOUND', `no version of ${projection} is ready to be activated`);
      const options = { ...ready.options, activate: true };
      const job: Job = { ...ready, node: this.ports.node, state: 'running', options };
      return this.withBuildLock(projection, (session) => saveJob(session, job));
    });
  }

  /**
   * Starts a job that brings a projection's previous tables up to date and switches queries back to
   * them. Throws NOT_FOUND if no previous tables exist, or RULE_VIOLATED if a job is already
   * running.
   */
  rollback(projection: string): Promise<Job> {
    return this.startExclusiveJob(projection, async () => {
      // The previous tables may be those that the first rebuild after a restore has replaced.
      await retireForeignVersions(this.ports.database, this.ports.incarnation);
      const versions = await listProjectionVersions(this.ports.database);
      const previous = versions.findLast(
        (found) => found.projection === projection && found.state === 'previous',
      );
      if (!previous)
        throw new MetadError(
          'NOT_FOUND',
          `no previous version of ${projection} is kept, so it cannot be rolled back`,
        );
      const options = { ...fromLog, activate: true };
      const job = newJob(this.ports.node, 'rollback', projection, previous.version, options);
      return this.withBuildLock(projection, (session) => insertJob(session, job));
    });
  }

  /**
   * Starts a job that checks a projection's live tables against their stored checksum and against
   * the records in the state machine.
   */
  verify(projection: string, group?: JobGroup): Promise<Job> {
    const make = async (): Promise<Job> => {
      const options = { ...fromLog, activate: false };
      await this.requireOpenTables(projection);
      const { version } = this.live(projection);
      const job = newJob(this.ports.node, 'verify', projection, version, options);
      return insertJob(this.ports.database, job);
    };
    return this.startExclusiveJob(projection, make, group);
  }

  async pause(jobId: string): Promise<Job> {
    const rollOut = this.rollOuts.get(jobId);
    if (rollOut) return rollOut.sendToCurrentNode('pause').then(() => rollOut.job);
    const run = this.mustRun(jobId);
    run.pace.pause();
    run.job.state = 'paused';
    run.job.reason = 'paused';
    await saveJob(this.ports.database, run.job);
    return run.job;
  }

  async resume(jobId: string): Promise<Job> {
    const rollOut = this.rollOuts.get(jobId);
    if (rollOut) return rollOut.sendToCurrentNode('resume').then(() => rollOut.job);
    const run = this.mustRun(jobId);
    run.job.state = 'running';
    run.job.reason = null;
    run.pace.resume();
    await saveJob(this.ports.database, run.job);
    return run.job;
  }

  /**
   * Cancels a job and drops the tables that it built. If the job has already failed, drops the
   * tables that it left behind. Resolves when the cleanup has finished.
   */
  async cancel(jobId: string): Promise<Job> {
    const rollOut = this.rollOuts.get(jobId);
    if (rollOut) return rollOut.cancel().then(() => rollOut.job);
    const run = this.runs.get(jobId);
    if (run) {
      await this.end(run);
      return run.job;
    }
    const job = await this.show(jobId);
    if (isJobUnfinished(job)) {
      const ended = await this.cancelAbandoned(jobId);
      if (ended !== null) return ended;
      throw new MetadError(
        'NOT_FOUND',
        `job ${jobId} is not running on this node, and node ${job.node} has just saved its progress; if that node is down, try again in 15 seconds`,
      );
    }
    if (job.state === 'failed' && job.kind === 'rebuild') await this.versions.dropFailed(job);
    if (job.state !== 'ready') return job;
    await this.versions.drop(job);
    const cancelled: Job = { ...job, state: 'cancelled' };
    await saveJob(this.ports.database, cancelled);
    return cancelled;
  }

  /** Cancels a job without asking its node. Returns null if that node may still be running it. */
  async cancelAbandoned(jobId: string): Promise<Job | null> {
    const stored = await this.endAbandoned(await this.show(jobId), 'cancelled');
    if (stored.state === 'ready') return this.cancel(jobId);
    return isJobUnfinished(stored) ? null : stored;
  }

  /**
   * Drops the table versions that are not live and that the horizon of a partition has passed. A
   * rebuild that waits for activation is cancelled, and a running one is left to start again.
   */
  async dropBehindHorizon(partition: PartitionId): Promise<void> {
    const behind = await this.versions.findBehindHorizon(partition);
    for (const { projection, version, state } of behind) {
      const open = (await this.list()).find(
        (job) =>
          job.projection === projection &&
          (isJobUnfinished(job)
            ? job.kind !== 'verify'
            : job.state === 'ready' && job.version === version),
      );
      if (open && open.state !== 'ready') continue;
      if (open) await this.cancel(open.jobId);
      else if (state === 'building') await this.versions.dropAbandoned(projection);
      else await this.versions.dropPrevious(projection, null, async () => undefined);
    }
  }

  /** Cancels the running jobs of a projection whose declaration has changed or been removed. */
  async abandon(projection: string): Promise<void> {
    for (const run of this.runs.values()) {
      if (run.job.projection === projection) await this.end(run);
    }
  }

  private async end({ pace, job }: RunningProjectionJob): Promise<void> {
    pace.end(new RunCancelled('cancelled'));
    while (this.runs.has(job.jobId)) await Promise.race(this.working);
  }

  /**
   * Starts a job unless this node already runs one for the projection. Throws NOT_FOUND or
   * RULE_VIOLATED.
   */
  private async startExclusiveJob(
    projection: string,
    make: (definition: ProjectionDefinition) => Promise<Job>,
    group?: JobGroup,
  ): Promise<Job> {
    const definition = this.definition(projection);
    if (this.isBusy(projection)) {
      const details = { rule: 'one-job-per-projection' };
      throw new MetadError(
        'RULE_VIOLATED',
        `a job is already running for projection ${projection}`,
        details,
      );
    }
    this.beginning.add(projection);
    try {
      const job = await make(definition);
      this.begin(job, group);
      return job;
    } finally {
      this.beginning.delete(projection);
    }
  }

  /**
   * Runs `write`, which stores a job, in a transaction that keeps other nodes from starting to
   * build the same projection. Throws RULE_VIOLATED if another node is already building it.
   */
  private withBuildLock(
    projection: string,
    write: (session: SqlSession) => Promise<Job>,
  ): Promise<Job> {
    const work = async (session: SqlSession): Promise<Job> => {
      await acquireProjectionBuildLock(session, projection, this.ports.node);
      return write(session);
    };
    return this.ports.database.transaction(work, { durable: true });
  }

  private begin(job: Job, group?: JobGroup): void {
    const throttle = new ProjectionJobThrottle(
      this.ports.clock,
      job.options.throttle,
      group?.budget,
    );
    if (this.stopped) throttle.end(new RunSuspended(STOPPING));
    const member = group && this.join(group, job, throttle);
    const rebuilder = this.rebuildRun(job, throttle, member);
    const run = new RunningProjectionJob(job, throttle, rebuilder, this.ports.clock, member);
    this.runs.set(job.jobId, run);
    const working = this.work(run).finally(() => {
      this.runs.delete(job.jobId);
      this.working.delete(working);
    });
    this.working.add(working);
  }

  private join(
    group: JobGroup,
    job: Job,
    throttle: ProjectionJobThrottle,
  ): JobGroupMember | undefined {
    const { handler } = this.definition(job.projection);
    // A verification of the history needs no state, so it has nothing to share.
    if (job.kind === 'verify' && !handler.rowsOf) return undefined;
    return new JobGroupMember(group, throttle, this.ports.source, handler.kind ?? null);
  }

  private rollOut(job: Job): void {
    const { peers } = this.ports;
    if (!peers) return;
    const rollOut = new RollingRebuild(job, { ...this.ports, peers });
    this.rollOuts.set(job.jobId, rollOut);
    const working = rollOut.ended.finally(() => {
      this.rollOuts.delete(job.jobId);
      this.working.delete(working);
    });
    this.working.add(working);
  }

  private rebuildRun(
    job: Job,
    throttle: ProjectionJobThrottle,
    group?: JobGroupMember,
  ): ProjectionRebuilder | null {
    if (job.kind === 'verify' || job.version === null) return null;
    const version = new ProjectionVersion(this.definition(job.projection), job.version);
    const { source, compareWithLive, isAutomatic = false } = job.options;
    const inherit = async (partition: PartitionId) =>
      job.projection === 'history' ? findInheritedHistory(this.ports, partition, throttle) : null;
    const keepHistory = async (partition: PartitionId, state: PartitionRecordsAtLogIndex) =>
      job.projection === 'history' ? keepLiveHistory(this.ports, partition, state, throttle) : null;
    const options = { source, compareWithLive, inherit, keepHistory, isAutomatic, group };
    const ports = group ? { ...this.ports, source: group.source } : this.ports;
    return new ProjectionRebuilder(ports, version, throttle, options);
  }

  /**
   * Runs a job and saves its final state. The job is reported as running until that state has been
   * saved.
   */
  private async work(run: RunningProjectionJob): Promise<void> {
    const { job } = run;
    const ended = await this.perform(run);
    run.run?.release();
    run.member?.leave();
    if (ended === null) return;
    if (ended.state === 'done') run.complete();
    else run.measure();
    await saveJobOutcome(this.ports, { ...job, ...ended }, () => this.stopped);
    if (!this.stopped) await this.refreshVerifications();
    Object.assign(job, ended);
  }

  /**
   * Runs a job and returns its final state and report. Returns null if the job was only interrupted
   * and will resume when the database is reopened.
   */
  private async perform(run: RunningProjectionJob): Promise<JobOutcome | null> {
    const { job } = run;
    try {
      await this.waitForOpenTables(job.projection, () => run.pace.turn());
      return run.run ? await this.buildWithFallback(run, run.run) : await this.check(run);
    } catch (error) {
      if (error instanceof RunSuspended || this.stopped) return null;
      if (error instanceof RunCancelled) {
        await this.versions.tryDrop(job);
        return { state: 'cancelled', reason: null, report: null };
      }
      const reason = describeFailure(error);
      this.ports.onTrouble(`${job.kind} of ${job.projection} failed: ${reason}`, error);
      // The database has lost committed rows. Leave the job unfinished: the node reopens the
      // database, and the job then resumes from the stored checkpoints.
      if (error instanceof DatabaseWentBack) return null;
      const report = error instanceof VerificationFailed ? { verification: error.report } : null;
      return { state: 'failed', reason, report };
    }
  }

  /** Builds the tables. If an index cannot be created last, builds them again with indexes first. */
  private async buildWithFallback(
    running: RunningProjectionJob,
    run: ProjectionRebuilder,
  ): Promise<JobOutcome> {
    try {
      return await this.build(running, run);
    } catch (error) {
      if (!(error instanceof IndexBuildFailed)) throw error;
      const reason = `the rebuild of ${running.job.projection} starts again and maintains its indexes while it loads the rows: ${error.message}`;
      this.ports.onTrouble(reason, null);
      await run.restartWithIndexes();
      return this.build(running, run);
    }
  }

  private async build(
    { job, pace }: RunningProjectionJob,
    run: ProjectionRebuilder,
  ): Promise<JobOutcome> {
    await run.build();
    const live = this.find(job.projection);
    // Skip verification for a projection's first tables, because they were just built directly from
    // the state machine's records.
    const verification = live ? await this.verifyRebuilt(run, pace) : null;
    const { source, activate, isAutomatic = false } = job.options;
    const horizonOf = (partition: PartitionId) => this.ports.source.horizon(partition).index;
    const lost = live
      ? await run.withRetry(async () => {
          const { database } = this.ports;
          await this.ports.source.refresh?.(this.ports.partitions());
          return countLostHistoryRows(database, live, run.version, source, pace, horizonOf);
        })
      : null;
    await run.checkForLostCommits();
    const found = { verification, ...(lost !== null && { lostHistoryRows: lost }) };
    // Only an operator may give up history.
    const isLossAccepted = source === 'snapshot' && !isAutomatic;
    if (lost && job.kind === 'rebuild' && !isLossAccepted) {
      const reason = `the rebuild would lose ${lost} history rows, so the tables were not switched; delete those rows if they are wrong, or rebuild with --source snapshot to give up all history before the latest snapshot`;
      return { state: 'failed', reason, report: { ...found, activated: false } };
    }
    if (!activate) return { state: 'ready', reason: null, report: { ...found, activated: false } };
    const replaced = live?.version ?? null;
    const areCheckpointsEqual = await run.activate();
    this.ports.hints?.publish({ what: 'switched', partitions: [] });
    if (lost)
      this.ports.onTrouble(
        `after the ${job.kind}, history lacks ${lost} rows of version ${replaced}`,
        null,
      );
    const differingRows = await this.countDifferingRows(job, run);
    const reason = await this.dropOlder(job, replaced, pace);
    // If the differing rows were not counted, different checkpoints still prove that the old and
    // new tables differed. Equal checkpoints do not prove that the tables were equal.
    const uncounted = areCheckpointsEqual === false ? false : null;
    // Damaged rows that the rebuild has copied are equal in both tables, but change the checkpoint.
    const hasCopiedDamage = run.hasCopiedRows && areCheckpointsEqual === false;
    const equalsLive = differingRows === null ? uncounted : differingRows === 0 && !hasCopiedDamage;
    const report = { ...found, equalsLive, differingRows, activated: true, replaced };
    return { state: 'done', reason: hasCopiedDamage ? COPIED_DAMAGE : reason, report };
  }

  /** Verifies the tables of a rebuild or rollback. Throws `VerificationFailed`. */
  private async verifyRebuilt(
    run: ProjectionRebuilder,
    throttle: ProjectionJobThrottle,
  ): Promise<VerificationReport> {
    const digests = await run.verify();
    const report = await run.withRetry(() =>
      verifyErasures(this.ports, run.version, digests, throttle),
    );
    if (!report.equal) throw new VerificationFailed(report);
    return report;
  }

  /**
   * Returns the number of rows in which the replaced tables differed, or null if it is unknown. The
   * switch has already happened, so neither an error nor a cancellation here fails the job.
   */
  private async countDifferingRows(job: Job, run: ProjectionRebuilder): Promise<number | null> {
    try {
      return await run.countDifferingRows();
    } catch (error) {
      const reason = `the replaced tables of ${job.projection} were not compared: ${describeFailure(error)}`;
      this.ports.onTrouble(reason, null);
      return null;
    }
  }

  private async check({ job, pace, member }: RunningProjectionJob): Promise<JobOutcome> {
    const live = (): ProjectionVersion => this.live(job.projection);
    const run = new ProjectionRebuilder(this.ports, live(), pace, job.options);
    const verification = await run.withRetry(() =>
      verifyLiveProjectionTables(this.ports, live, pace, member),
    );
    const lacks = verification.missingIndexes.length > 0 ? 'indexes are missing' : null;
    const differs = verification.missedErasures ? 'the table holds erased rows' : 'rows differ';
    const reason = verification.equal ? lacks : differs;
    return { state: 'done', reason, report: { verification } };
  }

  /**
   * Drops a projection's old table versions after a rebuild. The version that was just replaced is
   * kept for a rollback, unless it was too unreliable to compare the new tables with. Returns a
   * message for the operator if history rows were retained.
   */
  private async dropOlder(
    { projection, options }: Job,
    replaced: number | null,
    throttle: ProjectionJobThrottle,
  ): Promise<string | null> {
    const kept = options.compareWithLive ? replaced : null;
    return this.versions.dropPrevious(projection, kept, () => throttle.turn());
  }

  /** Saves the progress of all running jobs. If the database is unreachable, it is saved later. */
  private async saveAll(): Promise<void> {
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

  private mustRun(jobId: string): RunningProjectionJob {
    const run = this.runs.get(jobId);
    if (run) return run;
    throw new MetadError('NOT_FOUND', `job ${jobId.slice(0, 64)} is not running on this node`);
  }

  private definition(projection: string): ProjectionDefinition {
    const definitions = this.ports.definitions();
    const found = definitions.find(({ name }) => name === projection);
    if (found) return found;
    const known = definitions.map(({ name }) => name);
    throw new MetadError('NOT_FOUND', `no projection ${projection.slice(0, 64)}`, { known });
  }

  /**
   * Waits until this node has opened a projection's live tables, if there are any. Those of an applied
   * kind are opened in the background, and a job would mistake the kind for one without tables.
   */
  private async waitForOpenTables(projection: string, turn: () => Promise<void>): Promise<void> {
    while (!this.find(projection)) {
      // If the database is unreachable, the next round tries again.
      const live = await liveProjectionVersions(this.ports.database).catch(() => null);
      if (live?.has(projection) === false) return;
      await turn();
      await delay(this.ports.clock, openPollIntervalMs);
    }
  }

  /** Like `waitForOpenTables`, but throws RESTORING after `openWaitMsMax`. */
  private requireOpenTables(projection: string): Promise<void> {
    const deadline = this.ports.clock.monotonic() + openWaitMsMax;
    return this.waitForOpenTables(projection, async () => {
      if (this.ports.clock.monotonic() < deadline) return;
      const message = `this node has not opened the tables of ${projection} yet`;
      throw new MetadError('RESTORING', message, { retryAfterMs: 1_000 });
    });
  }

  private live(projection: string): ProjectionVersion {
    const found = this.find(projection);
    if (!found) throw new MetadError('NOT_FOUND', `no projection ${projection.slice(0, 64)}`);
    return found;
  }

  private find(projection: string): ProjectionVersion | undefined {
    return this.ports.processor.versions.find(({ name }) => name === projection);
  }
}
