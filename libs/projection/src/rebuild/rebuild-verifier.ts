import { delay, type LogIndex, type PartitionId } from '@metad/foundation';
import { DatabaseWentBack } from '../checkpoint/checkpoint.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import type { RowDigest } from '../table/row-digest.js';
import { runWithBackgroundWork } from './background-work.js';
import type { DeferredIndexes } from './deferred-indexes.js';
import type { ProjectionJobThrottle } from './job-throttle.js';
import { findMissingTableIndexes } from './missing-indexes.js';
import type { RebuildLoader } from './rebuild-loader.js';
import type { RebuildOptions, RebuildPorts } from './rebuild-ports.js';
import { pollIntervalMs, type RebuildTargets, type Targets } from './rebuild-targets.js';
import type { RebuildWriter } from './rebuild-writer.js';
import {
  digestRecords,
  frozenCursors,
  verifyProjectionVersion,
  type ExpectedDigestsByPartition,
  type VerificationDependencies,
  type VerificationReport,
} from './verification.js';

/**
 * Thrown when rebuilt tables fail verification. The tables are kept for inspection, but queries are
 * not switched to them.
 */
export class VerificationFailed extends Error {
  override readonly name = 'VerificationFailed';

  constructor(readonly report: VerificationReport) {
    super(
      `verification failed: table version ${report.version} of projection ${report.projection} ${report.missedErasures ? 'holds erased rows' : 'differs from the state machine'}`,
    );
  }
}

/** The second step of a rebuild: verifies the new tables while their indexes are created. */
export class RebuildVerifier {
  constructor(
    private readonly ports: RebuildPorts,
    private readonly version: ProjectionVersion,
    private readonly throttle: ProjectionJobThrottle,
    private readonly options: RebuildOptions,
    private readonly targets: RebuildTargets,
    private readonly writer: RebuildWriter,
    private readonly loader: RebuildLoader,
    private readonly indexes: DeferredIndexes,
  ) {}

  /**
   * Verifies the rebuilt tables. Throws `VerificationFailed` unless the stored rows match both the
   * checksum in their checkpoint and the records in the state machine. PostgreSQL creates the
   * deferred indexes while this node hashes the records and the stored rows.
   */
  async verify(): Promise<VerificationReport> {
    const { source, database, clock } = this.ports;
    const isFreshlyBuilt = this.options.isRollback !== true;
    const ports = { source, database, clock, isFreshlyBuilt, turn: () => this.throttle.turn() };
    const scan = async (turn: () => Promise<void>): Promise<VerificationReport> => {
      const known = await this.prepareVerification(ports);
      // Each expected digest in `known` holds for one log index, so no further entry may be written
      // to the tables until the verification has taken its database snapshot.
      const found = await runWithBackgroundWork(
        (onSnapshot) =>
          verifyProjectionVersion({ ...ports, turn, onSnapshot }, this.version, known),
        (isRunning) =>
          this.writer.withRetry(async () => {
            await this.indexes.createAll(() => this.loader.drainBacklog());
            while (isRunning()) {
              await this.loader.drainBacklog();
              await delay(clock, pollIntervalMs);
            }
          }),
      );
      return { ...found, missingIndexes: await findMissingTableIndexes(database, this.version) };
    };
    const report = await this.writer.withRetry(() => this.throttle.runScan(scan));
    if (!report.equal) throw new VerificationFailed(report);
    return report;
  }

  /**
   * Throws `DatabaseWentBack` if the database has lost rows that this rebuild wrote. A write finds
   * such a loss only in its own partition, so a finished partition must be checked separately.
   */
  async checkForLostCommits(): Promise<void> {
    const stored = await this.writer.withRetry(() =>
      frozenCursors(this.ports.database, this.version),
    );
    for (const { partition, index } of this.version.cursors.values()) {
      const found = stored.find((cursor) => cursor.partition === partition)?.index ?? 0;
      if (found >= index) continue;
      throw new DatabaseWentBack(
        `the rebuilt tables of projection ${this.version.name} are at index ${found} of partition ${partition}, but index ${index} had already been written`,
      );
    }
  }

  /**
   * Prepares the verification of the rebuilt tables. For each partition, computes the expected
   * checksum of the rows from the current records. Then advances the rebuilt tables to the
   * log index at which those records were read, so that verification need not replay the log again.
   */
  private async prepareVerification(
    ports: VerificationDependencies,
  ): Promise<ExpectedDigestsByPartition> {
    const digests = await runWithBackgroundWork(
      (startBackground) => {
        startBackground();
        return this.digestCurrentRecords(ports);
      },
      async (isRunning) => {
        await this.indexes.analyzeOnce();
        // The rebuild applies no log entries in this step. A GIN or SP-GiST index would prolong
        // the step and enlarge the backlog.
        while (isRunning()) if (!(await this.indexes.createNext({ isBTreeOnly: true }))) return;
      },
    );
    await this.advanceTo(new Map([...digests].map(([partition, { index }]) => [partition, index])));
    return digests;
  }

  private async digestCurrentRecords(
    ports: VerificationDependencies,
  ): Promise<ExpectedDigestsByPartition> {
    const { handler } = this.version.definition;
    const digests = new Map<PartitionId, { index: LogIndex; digest: RowDigest }>();
    for (const partition of handler.rowsOf ? this.ports.partitions() : []) {
      const { index, records } = await this.ports.present(partition, handler.kind ?? null);
      digests.set(partition, { index, digest: await digestRecords(ports, this.version, records) });
    }
    return digests;
  }

  /**
   * Advances the new tables to `indexes`. If they will be compared with the running version, they
   * must not pass its checkpoints. If that version does not reach `indexes`, the verification
   * replays the log instead.
   */
  private async advanceTo(indexes: Targets): Promise<void> {
    if (this.options.compareWithLive === false) return this.loader.advance(indexes);
    // Most entries can be written before the running version has reached the last ones.
    await this.loader.advance(this.targets.limit(indexes));
    await this.targets.waitForRunningVersion(indexes);
    await this.loader.advance(this.targets.limit(indexes));
  }
}
