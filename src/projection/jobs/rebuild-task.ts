import type { PartitionId } from '@metad/foundation';
import {
  describeFailure,
  IndexBuildFailed,
  ProjectionRebuilder,
  RangeChecksums,
  RejectedRows,
  repairFurtherViews,
  VerificationFailed,
  type JobGroupMember,
  type LostIndex,
  type PartitionRecordsAtLogIndex,
  type ProjectionJobThrottle,
  type ProjectionVersion,
  type VerificationReport,
} from '@metad/projection';
import { applyMissedErasures, verifyErasures } from '../erasure/missed-erasures.js';
import { publishSnapshotHorizons } from '../history/snapshot-horizon.js';
import { findInheritedHistory, keepLiveHistory } from './inherited-history.js';
import type { Job } from './job-store.js';
import type { JobOutcome, JobTask } from './job-task.js';
import type { ProjectionJobDependencies } from './jobs-ports.js';
import { countLostHistoryRows } from './lost-history.js';
import type { ProjectionLookup } from './projection-lookup.js';
import type { VersionCleaner } from './version-cleaner.js';

export const COPIED_DAMAGE =
  'the new table does not match the checkpoint of the old one; rows older than the log were copied, and may be wrong';

/** Maximum number of lost indexes in a report. The node's log has all of them. */
const reportedIndexesMax = 100;

/** What the checks of the new tables contribute to the job's report. */
interface Findings {
  readonly verification: VerificationReport | null;
  readonly lostHistoryRows?: number;
}

/**
 * Brings a version of a projection's tables up to date, checks it and makes it the live version. A
 * rebuild does so with empty tables, and a rollback with the previous ones.
 */
export class RebuildTask implements JobTask {
  readonly rebuilder: ProjectionRebuilder;

  constructor(
    private readonly ports: ProjectionJobDependencies,
    private readonly lookup: ProjectionLookup,
    private readonly cleaner: VersionCleaner,
    private readonly job: Job,
    version: ProjectionVersion,
    private readonly throttle: ProjectionJobThrottle,
    member?: JobGroupMember,
  ) {
    this.rebuilder = this.createRebuilder(version, member);
  }

  /** If an index cannot be created last, builds the tables again with their indexes first. */
  async run(): Promise<JobOutcome> {
    try {
      return await this.attemptDespiteCopies();
    } catch (error) {
      if (!(error instanceof IndexBuildFailed)) throw error;
      const reason = `the rebuild of ${this.job.projection} starts again and maintains its indexes while it loads the rows: ${error.message}`;
      this.ports.onTrouble(reason, null);
      await this.rebuilder.restartWithIndexes();
      return this.attemptDespiteCopies();
    }
  }

  /** Repeats `attempt` if the copy of an administrator's index may have rejected a row. */
  private async attemptDespiteCopies(): Promise<JobOutcome> {
    for (;;) {
      try {
        return await this.attempt();
      } catch (error) {
        if (!(error instanceof RejectedRows)) throw error;
        if (!(await this.rebuilder.restartWithoutCopies(error.cause))) throw error;
      }
    }
  }

  private async attempt(): Promise<JobOutcome> {
    await this.rebuilder.build();
    const live = this.lookup.findLive(this.job.projection);
    const checksums = new RangeChecksums(this.rebuilder.version);
    const findings = await this.check(live, checksums);

    const refusal = this.findReasonToRefuse(findings);
    const report = { ...findings, activated: false };
    if (refusal !== null) return { state: 'failed', reason: refusal, report };
    if (!this.job.options.activate) {
      await this.rebuilder.copyIndexes();
      return { state: 'ready', reason: null, report: { ...report, ...this.reportIndexes() } };
    }

    const replaced = live?.version ?? null;
    const areCheckpointsEqual = await this.activate(replaced, findings);
    const { hasCopiedDamage, ...comparison } = await this.compareWithReplaced(
      areCheckpointsEqual,
      checksums,
    );
    const notice = await this.dropOlderVersions(replaced, checksums);
    return {
      state: 'done',
      reason: hasCopiedDamage ? COPIED_DAMAGE : notice,
      report: { ...findings, ...comparison, ...this.reportIndexes(), activated: true, replaced },
    };
  }

  private reportIndexes(): { readonly lostIndexes?: readonly LostIndex[] } {
    const lostIndexes = this.rebuilder.lostIndexes.slice(0, reportedIndexesMax);
    return lostIndexes.length > 0 ? { lostIndexes } : {};
  }

  private async check(
    live: ProjectionVersion | undefined,
    checksums: RangeChecksums,
  ): Promise<Findings> {
    // Skip verification for a projection's first tables, because they were just built directly from
    // the state machine's records.
    const verification = live ? await this.verify() : null;
    const lostHistoryRows = live ? await this.countLostHistory(live, checksums) : null;
    await this.rebuilder.checkForLostCommits();
    return { verification, ...(lostHistoryRows !== null && { lostHistoryRows }) };
  }

  /** Throws `VerificationFailed`. */
  private async verify(): Promise<VerificationReport> {
    const { rebuilder } = this;
    if (this.job.kind === 'rollback')
      await rebuilder.withRetry(() => publishSnapshotHorizons(this.ports, rebuilder.version));
    const digests = await rebuilder.verify();
    const report = await rebuilder.withRetry(() =>
      verifyErasures(this.ports, rebuilder.version, digests, this.throttle),
    );
    if (!report.equal) throw new VerificationFailed(report);
    return report;
  }

  private countLostHistory(
    live: ProjectionVersion,
    checksums: RangeChecksums,
  ): Promise<number | null> {
    const { ports, rebuilder, throttle } = this;
    const { source } = this.job.options;
    const horizonOf = (partition: PartitionId): number => ports.source.horizon(partition).index;
    return rebuilder.withRetry(async () => {
      await ports.source.refresh?.(ports.partitions());
      return countLostHistoryRows(
        ports.database,
        live,
        rebuilder.version,
        source,
        throttle,
        horizonOf,
        checksums,
      );
    });
  }

  /** Returns why the new tables must not become live, or null if they may. */
  private findReasonToRefuse({ lostHistoryRows }: Findings): string | null {
    const { kind, options } = this.job;
    // Only an operator may give up history.
    const isLossAccepted = options.source === 'snapshot' && options.isAutomatic !== true;
    if (!lostHistoryRows || kind !== 'rebuild' || isLossAccepted) return null;
    return `the rebuild would lose ${lostHistoryRows} history rows, so the tables were not switched; delete those rows if they are wrong, or rebuild with --source snapshot to give up all history before the latest snapshot`;
  }

  /**
   * Switches to the new tables and notifies the other nodes. Returns whether the old and new
   * checkpoints were equal, or null if they were not compared.
   */
  private async activate(
    replaced: number | null,
    { lostHistoryRows }: Findings,
  ): Promise<boolean | null> {
    const { rebuilder, ports } = this;
    await rebuilder.withRetry(() =>
      repairFurtherViews(ports.database, rebuilder.version.definition),
    );
    const areCheckpointsEqual = await rebuilder.activate();
    this.ports.hints.publish({ what: 'switched', partitions: [] });
    if (lostHistoryRows) {
      const reason = `after the ${this.job.kind}, history lacks ${lostHistoryRows} rows of version ${replaced}`;
      this.ports.onTrouble(reason, null);
    }
    return areCheckpointsEqual;
  }

  private async compareWithReplaced(
    areCheckpointsEqual: boolean | null,
    checksums: RangeChecksums,
  ): Promise<{
    readonly equalsLive: boolean | null;
    readonly differingRows: number | null;
    readonly hasCopiedDamage: boolean;
  }> {
    const differingRows = await this.countDifferingRows(checksums);
    // If the differing rows were not counted, different checkpoints still prove that the old and
    // new tables differed. Equal checkpoints do not prove that the tables were equal.
    const uncounted = areCheckpointsEqual === false ? false : null;
    // Damaged rows that the rebuild has copied are equal in both tables, but change the checkpoint.
    const hasCopiedDamage = this.rebuilder.hasCopiedRows && areCheckpointsEqual === false;
    const equalsLive = differingRows === null ? uncounted : differingRows === 0 && !hasCopiedDamage;
    return { equalsLive, differingRows, hasCopiedDamage };
  }

  /**
   * Returns the number of rows in which the replaced tables differed, or null if it is unknown. The
   * switch has already happened, so neither an error nor a cancellation here fails the job.
   *
   * An automatic rebuild does not count the rows, and nor does one of a paused or stopped projection.
   */
  private async countDifferingRows(checksums: RangeChecksums): Promise<number | null> {
    try {
      return await this.rebuilder.countDifferingRows(checksums);
    } catch (error) {
      const reason = `the replaced tables of ${this.job.projection} were not compared: ${describeFailure(error)}`;
      this.ports.onTrouble(reason, null);
      return null;
    }
  }

  /**
   * Drops a projection's old table versions after a rebuild. The version that was just replaced is
   * kept for a rollback, unless it was too unreliable to compare the new tables with. Returns a
   * message for the operator if history rows were retained.
   */
  private dropOlderVersions(
    replaced: number | null,
    checksums: RangeChecksums,
  ): Promise<string | null> {
    const { projection, options } = this.job;
    const kept = options.compareWithLive ? replaced : null;
    return this.cleaner.dropPrevious(projection, kept, () => this.throttle.turn(), checksums);
  }

  private createRebuilder(version: ProjectionVersion, group?: JobGroupMember): ProjectionRebuilder {
    const { ports, job, throttle } = this;
    const { source, compareWithLive, isAutomatic = false } = job.options;
    const isHistory = job.projection === 'history';
    const inherit = async (partition: PartitionId) =>
      isHistory ? findInheritedHistory(ports, partition, throttle) : null;
    const keepHistory = async (partition: PartitionId, state: PartitionRecordsAtLogIndex) =>
      isHistory ? keepLiveHistory(ports, partition, state, throttle) : null;
    const rebuildPorts = {
      ...ports,
      source: group?.source ?? ports.source,
      applyMissedErasures: () => applyMissedErasures(ports, throttle),
    };
    const isRollback = job.kind === 'rollback';
    const options = {
      source,
      compareWithLive,
      inherit,
      keepHistory,
      isAutomatic,
      isRollback,
      group,
    };
    return new ProjectionRebuilder(rebuildPorts, version, throttle, options);
  }
}
