import { MetadError } from '@metad/contract';
import { backoffMs, PeriodicTask, SerialQueue, type PartitionId } from '@metad/foundation';
import {
  isCompiledInProjection,
  liveProjectionVersions,
  describeFailure,
  areProjectionTablesWritable,
  sqlStateOf,
  widenViews,
  type ProjectionStopReason,
  type ProjectionProcessor,
  type ProjectionDefinition,
  type ProjectionVersion,
  type SqlDatabase,
  type SharedTableChangeHint,
} from '@metad/projection';
import type { Job } from './jobs/job-store.js';
import type { ProjectionJobRunner } from './jobs/projection-job-runner.js';
import type { ProjectionEngineDependencies } from './projection-ports.js';
import type { SchemaMembership } from './schema/schema-membership.js';

const periodMs = 1_000;
/**
 * Delay before another automatic rebuild, after a rebuild from a snapshot and a rebuild from the
 * log have both failed.
 */
const retryMs = 15_000;
/**
 * How long a node that is far from the database leaves an automatic rebuild to a near node. The wait
 * is limited, because only this node may have found the fault.
 */
const distantWaitMs = 5_000;
/** Upper limit of the interval between trials of a rejected write, which doubles after each trial. */
const trialIntervalMaxMs = 8_000;

const FIXED_BY_REBUILD: ReadonlySet<ProjectionStopReason['kind']> = new Set([
  'compacted',
  'foreign',
  'missing',
  'outdated',
  'referenced',
]);
const isFixedByRebuild = (fault: ProjectionStopReason | null): boolean =>
  fault !== null && FIXED_BY_REBUILD.has(fault.kind);

/** The SQLSTATE code for insufficient privileges. */
const NOT_ALLOWED = '42501';
const HINT = "the node's role needs CREATE in the schema";

function wouldLoseHistory(job: Job): boolean {
  const report: { readonly lostHistoryRows?: number } | null = job.report;
  return (report?.lostHistoryRows ?? 0) > 0;
}

/** The stop reason that is set on a projection while an operator has paused it. */
export const OPERATOR_PAUSE_STOP_REASON: ProjectionStopReason = {
  kind: 'paused',
  reason: 'paused by an operator',
};

/**
 * Returns true if an operator can pause the projection. A projection cannot be paused if it is
 * already paused, needs a rebuild, or has tables that are ahead of this node.
 */
export const canBePaused = ({ fault }: ProjectionVersion): boolean =>
  fault === null || (!isFixedByRebuild(fault) && fault.kind !== 'ahead' && fault.kind !== 'paused');

/**
 * Returns true if, for every projection that is defined in code, the tables in use match the
 * definition. The tables of a late addition may be missing.
 */
export const tablesMatchDeclarations = (
  definitions: readonly ProjectionDefinition[],
  versions: readonly ProjectionVersion[],
): boolean =>
  definitions.filter(isCompiledInProjection).every(({ name, isLateAddition = false }) => {
    const version = versions.find((found) => found.name === name);
    return version === undefined ? isLateAddition : version.fault?.kind !== 'outdated';
  });

interface Attempt {
  /** Monotonic time at which the rebuild was attempted. */
  readonly at: number;
  readonly number: number;
}

/**
 * Rebuilds a projection automatically when applying more log entries cannot make its tables
 * correct. That is the case if the tables do not exist yet, have an outdated definition, come from
 * a different Raft log, or are too far behind the log. This class also tells the Raft log which
 * entries the tables still need.
 */
export class ProjectionSupervisor {
  private rounds: PeriodicTask | null = null;
  private trials: PeriodicTask | null = null;
  /** The time of the next trial of each rejected write, and the number of trials so far. */
  private readonly nextTrials = new WeakMap<
    ProjectionStopReason,
    { readonly at: number; readonly trials: number }
  >();
  /** The monotonic time of the last failed attempt to widen the views of a version. */
  private readonly wideningFailedAt = new WeakMap<ProjectionVersion, number>();
  private isStopped = false;
  private supervise: () => Promise<void> = async () => undefined;
  private readonly checks = new SerialQueue();
  /** True if a check has been scheduled and has not started yet. */
  private isAsked = false;
  private leave: () => void = () => undefined;
  /**
   * The last automatic rebuild attempt for each projection. The map is keyed by the definition
   * object, so the count of attempts restarts when a projection's declaration changes.
   */
  private readonly attempts = new WeakMap<ProjectionDefinition, Attempt>();
  /** The monotonic time since which each projection has needed a rebuild. */
  private readonly neededSince = new Map<string, number>();
  /** The reason why a projection's tables could not be created, by projection name. */
  private readonly refusals = new Map<string, string>();
  /** Each projection's automatic rebuild job, and the reason why the previous attempt failed. */
  private readonly building = new Map<
    string,
    { readonly job: Job; readonly before: string | null }
  >();

  constructor(
    private readonly ports: ProjectionEngineDependencies,
    private readonly incarnation: string,
    private readonly database: SqlDatabase,
    private readonly membership: SchemaMembership,
  ) {}

  /** Returns why a projection's tables could not be built yet, or null if nothing has failed. */
  whyWaiting(projection: string): string | null {
    if (this.membership.isKept)
      return 'the tables cannot be rebuilt yet: nodes that run a different binary still use them';
    return this.buildFailure(projection);
  }

  /** Returns the error of the last automatic build of a projection's tables, or null if none. */
  buildFailure(projection: string): string | null {
    const { job, before = null } = this.building.get(projection) ?? {};
    return this.refusals.get(projection) ?? (job?.state === 'failed' ? job.reason : before);
  }

  /**
   * Stops a projection if its rows were written by a different incarnation of the cluster (for
   * example before a restore), and so come from a different Raft log. The fault is recorded as
   * `foreign`.
   */
  async inspect(version: ProjectionVersion, incarnations: ReadonlySet<string>): Promise<void> {
    const other = [...incarnations].find((found) => found !== this.incarnation);
    if (other === undefined) return;
    const reason = `the tables were built from a different Raft log: their rows come from cluster incarnation ${other}, but the current incarnation is ${this.incarnation}`;
    version.fault = { kind: 'foreign', reason };
  }

  start(
    processor: ProjectionProcessor,
    jobs: ProjectionJobRunner,
    definitions: () => readonly ProjectionDefinition[],
    open: (definition: ProjectionDefinition) => Promise<void>,
  ): void {
    const { ports } = this;
    this.supervise = async () => {
      if (this.isStopped) return;
      await this.follow(processor, definitions(), open);
      this.hold(processor);
      await this.findAhead(processor);
      await this.membership.publishMatch(
        tablesMatchDeclarations(definitions(), processor.versions),
      );
      await this.release(processor);
      await this.pause(processor);
      for (const definition of definitions()) {
        // A projection that cannot be built must not prevent the repair of the others.
        await this.rebuildIfNeeded(definition, processor, jobs, open).catch((error: unknown) =>
          this.refused(definition.name, error),
        );
      }
    };
    this.rounds = new PeriodicTask(
      ports.clock,
      periodMs,
      () => this.check(),
      (error) => this.failed(error),
    );
    this.rounds.start();
    // Retrying a write that PostgreSQL rejected can take until the statement timeout. The retries
    // therefore run in their own task, where they cannot delay the supervisor's other checks.
    this.trials = new PeriodicTask(
      ports.clock,
      periodMs,
      () => this.retryRejected(processor).then(() => this.widenViews(processor)),
      (error) => this.failed(error),
    );
    this.trials.start();
    const onHint = ({ what }: SharedTableChangeHint): void => {
      if (what === 'switched') this.scheduleCheck();
      else if (what === 'linked') this.membership.checkSoleWriter();
    };
    this.leave = ports.hints.subscribe(onHint);
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    this.leave();
    await Promise.all([this.rounds?.stop(), this.trials?.stop()]);
    await this.checks.settled();
  }

  /**
   * Checks whether any projection needs a rebuild or repair. If a check is already in progress, the
   * new one starts after it.
   */
  check(): Promise<void> {
    return this.checks.run(() => this.supervise());
  }

  /** Schedules a check and returns immediately. Calls before the check starts are coalesced. */
  scheduleCheck(): void {
    if (this.isAsked) return;
    this.isAsked = true;
    void this.checks.run(async () => {
      this.isAsked = false;
      await this.supervise().catch((error: unknown) => this.failed(error));
    });
  }

  private failed(error: unknown): void {
    if (this.isStopped) return;
    this.ports.onTrouble('the periodic check of the projection tables failed', error);
  }

  /**
   * Switches this node to any new projection tables that another node has made live. Returns the
   * numbers of the live versions, by projection name.
   */
  private async follow(
    { versions }: ProjectionProcessor,
    definitions: readonly ProjectionDefinition[],
    open: (definition: ProjectionDefinition) => Promise<void>,
  ): Promise<ReadonlyMap<string, number>> {
    const live = await liveProjectionVersions(this.database);
    for (const definition of definitions) {
      const { name } = definition;
      const found = live.get(name);
      const known = versions.find((version) => version.name === name)?.version;
      if (found === undefined || found === known) continue;
      await open(definition).catch((error: unknown) => this.refused(name, error));
    }
    return live;
  }

  private needsRebuild(
    definition: ProjectionDefinition,
    processor: ProjectionProcessor,
    jobs: ProjectionJobRunner,
  ): boolean {
    const { name } = definition;
    const version = processor.versions.find((found) => found.name === name);
    const isSound = version?.successor === null && !isFixedByRebuild(version.fault);
    if (version?.fault?.kind === 'outdated' && this.membership.isKept) return false;
    const isHeld = processor.state === 'waiting' || version?.fault?.kind === 'paused';
    if (isSound)
      for (const map of [this.refusals, this.building, this.neededSince]) map.delete(name);
    return !isSound && !isHeld && !jobs.isBusy(name);
  }

  private async rebuildIfNeeded(
    definition: ProjectionDefinition,
    processor: ProjectionProcessor,
    jobs: ProjectionJobRunner,
    open: (definition: ProjectionDefinition) => Promise<void>,
  ): Promise<void> {
    if (!this.needsRebuild(definition, processor, jobs)) return;
    // Before rebuilding, switch to any new tables that another node has built in the meantime.
    const live = await this.follow(processor, [definition], open);
    if (isCompiledInProjection(definition) && this.membership.isKept) return;
    if (this.needsRebuild(definition, processor, jobs) && !this.waitsForNearerNode(definition.name))
      await this.rebuild(definition, jobs, live.get(definition.name) ?? null);
  }

  private waitsForNearerNode(projection: string): boolean {
    const now = this.ports.clock.monotonic();
    const since = this.neededSince.get(projection) ?? now;
    this.neededSince.set(projection, since);
    return this.membership.nearerNode !== null && now - since < distantWaitMs;
  }

  private refused(name: string, error: unknown): void {
    const hint = sqlStateOf(error) === NOT_ALLOWED ? `: ${HINT}` : '';
    const reason = `failed to create the tables: ${describeFailure(error)}${hint}`;
    if (this.isStopped || this.refusals.get(name) === reason) return;
    this.refusals.set(name, reason);
    this.ports.onTrouble(`projection ${name}: ${reason}`, error);
  }

  /**
   * Resumes the projections that were stopped by a lock on their tables, once the tables are
   * writable again.
   */
  private async release(processor: ProjectionProcessor): Promise<void> {
    for (const version of processor.versions) {
      if (version.fault?.kind !== 'locked') continue;
      if (!(await areProjectionTablesWritable(this.database, version))) continue;
      await processor.exclusive(async () => {
        if (version.fault?.kind === 'locked') version.fault = null;
      });
    }
  }

  /** Resumes the projections whose rows PostgreSQL rejected, once it accepts those rows. */
  private async retryRejected(processor: ProjectionProcessor): Promise<void> {
    for (const version of processor.versions) {
      const { fault } = version;
      if (!fault?.persists || processor.state !== 'running') continue;
      const now = this.ports.clock.monotonic();
      const next = this.nextTrials.get(fault);
      if (next && now < next.at) continue;
      const trials = next?.trials ?? 0;
      const intervalMs = backoffMs({ baseMs: periodMs, capMs: trialIntervalMaxMs }, trials);
      this.nextTrials.set(fault, { at: now + intervalMs, trials: trials + 1 });
      if (await fault.persists()) continue;
      await processor.exclusive(async () => {
        if (version.fault === fault) version.fault = null;
      });
    }
  }

  /**
   * Widens the views that are due for it, so that users need not wait for a row that requires it. A
   * failure stops nothing. Attempts are rare, because each one can delay the readers of the views.
   */
  private async widenViews(processor: ProjectionProcessor): Promise<void> {
    const { clock } = this.ports;
    for (const version of processor.state === 'running' ? processor.versions : []) {
      const isUsable = version.fault === null || version.fault.kind === 'paused';
      if (!isUsable || !version.needsWideViews || version.hasWideViews) continue;
      const failedAt = this.wideningFailedAt.get(version) ?? -Infinity;
      if (clock.monotonic() - failedAt < trialIntervalMaxMs) continue;
      const reported = version.wideningFailure;
      await widenViews(this.database, version, { mayWait: true }).catch(() => {
        this.wideningFailedAt.set(version, clock.monotonic());
        if (version.wideningFailure !== reported && !this.isStopped)
          this.ports.onTrouble(`projection ${version.name}: ${version.wideningFailure}`, null);
      });
    }
  }

  /** Applies the pauses and resumes that an operator has requested on other nodes. */
  private async pause(processor: ProjectionProcessor): Promise<void> {
    const isMeant = (version: ProjectionVersion): boolean =>
      this.membership.isPaused(version.name)
        ? canBePaused(version)
        : version.fault === OPERATOR_PAUSE_STOP_REASON;
    if (!processor.versions.some(isMeant)) return;
    await processor.exclusive(async () => {
      for (const version of processor.versions.filter(isMeant)) {
        version.fault =
          version.fault === OPERATOR_PAUSE_STOP_REASON ? null : OPERATOR_PAUSE_STOP_REASON;
      }
    });
  }

  /**
   * Asks the Raft log not to compact the entries that the slowest projection has yet to process.
   * The log honors the request only up to a size limit.
   */
  private hold(processor: ProjectionProcessor): void {
    for (const partition of this.ports.partitions()) {
      const reached = processor.versions.map(
        (v) => processor.watermark(v.name)?.at(partition) ?? 0,
      );
      this.ports.hold(partition, Math.min(...reached));
    }
  }

  /**
   * Stops a projection with the fault `foreign` if its checkpoint is beyond the cluster's commit
   * index, because its rows must then come from a different log.
   */
  private async findAhead(processor: ProjectionProcessor): Promise<void> {
    const { membership } = this;
    // The node that writes a partition's rows checks them. Without such a node, every node does.
    const checked = this.ports
      .partitions()
      .filter((one) => membership.writes(one) || membership.whyUnwritten(one) !== null);
    const check = async (partition: PartitionId): Promise<void> => {
      const head = this.ports.source.head(partition);
      // Read the checkpoint from the table version and not from the processor's cached position
      // (watermark). Just after a switch to rebuilt tables, the cached position still describes the
      // old tables.
      const at = (version: ProjectionVersion) => version.cursors.get(partition)?.index ?? 0;
      // The checkpoints are taken before the commit index, because they can advance meanwhile.
      const ahead = processor.versions
        .map((version) => ({ version, index: at(version) }))
        .filter(({ version, index }) => !version.fault && index > head);
      if (ahead.length === 0) return;
      const committed = await this.ports.committed(partition);
      if (committed === null) return;
      for (const { version, index } of ahead) {
        if (index <= committed) continue;
        const rows = `the tables hold rows up to index ${index} of partition ${partition}`;
        const reason = `${rows}, but the Raft log ends at index ${committed}, so the rows come from a different log`;
        version.fault = { kind: 'foreign', reason };
        this.ports.onTrouble(`projection ${version.name}: ${reason}`, null);
      }
    };
    await Promise.all(checked.map(check));
  }

  /**
   * Starts an automatic rebuild. The first attempt builds tables of current records from a
   * snapshot, and history tables from the Raft log and its archive. After a failure, the next
   * attempt uses the other source: the log instead of a snapshot, or the reverse.
   */
  private async rebuild(
    definition: ProjectionDefinition,
    jobs: ProjectionJobRunner,
    liveVersion: number | null,
  ): Promise<void> {
    const previous = this.building.get(definition.name)?.job;
    // Another attempt would lose the same history rows, so wait for an operator's decision.
    if (previous?.state === 'failed' && wouldLoseHistory(previous)) return;
    const last = this.attempts.get(definition);
    const at = this.ports.clock.monotonic();
    const number = (last?.number ?? 0) + 1;
    const isFirst = number % 2 === 1;
    if (last && isFirst && at - last.at < retryMs) return;
    const source = (definition.handler.rowsOf !== undefined) === isFirst ? 'snapshot' : 'log';
    const options = {
      source,
      throttle: null,
      activate: true,
      compareWithLive: false,
      isAutomatic: true,
    } as const;
    try {
      const before = this.buildFailure(definition.name);
      const job = await jobs.rebuild(definition.name, options, liveVersion);
      this.building.set(definition.name, { job, before });
    } catch (error) {
      // Another node is rebuilding the projection, or has just rebuilt it.
      if (error instanceof MetadError) return;
      throw error;
    }
    this.attempts.set(definition, { at, number });
  }
}
