import type { ProjectionVersion } from '../processor/projection-version.js';
import { DeferredIndexes } from './deferred-indexes.js';
import { IndexCopier } from './index-copier.js';
import type { LostIndex } from './index-copy-plan.js';
import type { ProjectionJobThrottle } from './job-throttle.js';
import type { RangeChecksums } from './range-checksums.js';
import { RebuildLoader } from './rebuild-loader.js';
import type { RebuildOptions, RebuildPorts } from './rebuild-ports.js';
import { RebuildSwitcher } from './rebuild-switcher.js';
import { RebuildTargets } from './rebuild-targets.js';
import { RebuildVerifier } from './rebuild-verifier.js';
import { RebuildWriter } from './rebuild-writer.js';
import type { VerificationReport } from './verification.js';

interface RebuildProgress {
  /** Number of log entries that the rebuild has applied out of `total`, over all partitions. */
  readonly done: number;
  readonly total: number;
  readonly rows: number;
  readonly reason: string | null;
  /** False while the rebuild loads a snapshot, creates indexes or verifies its tables. */
  readonly isCatchingUp: boolean;
}

/**
 * Rebuilds a projection into a new set of tables (a new version) while the live tables stay in use.
 * When both sets have reached the same log index, queries are switched to the new tables. The new
 * tables have their own checkpoints, so an interrupted rebuild resumes where it stopped.
 *
 * A job calls `build`, `verify` and `activate` in that order. `RebuildLoader`, `RebuildVerifier`
 * and `RebuildSwitcher` implement and describe these steps.
 */
export class ProjectionRebuilder {
  private readonly writer: RebuildWriter;
  private readonly indexes: DeferredIndexes;
  private readonly copier: IndexCopier;
  private readonly loader: RebuildLoader;
  private readonly verifier: RebuildVerifier;
  private readonly switcher: RebuildSwitcher;

  constructor(
    private readonly ports: RebuildPorts,
    readonly version: ProjectionVersion,
    private readonly throttle: ProjectionJobThrottle,
    private readonly options: RebuildOptions,
  ) {
    const job = [ports, version, throttle, options] as const;
    const targets = new RebuildTargets(ports, version, throttle);
    this.writer = new RebuildWriter(...job, targets);
    this.indexes = new DeferredIndexes(ports, version, throttle);
    this.loader = new RebuildLoader(...job, this.writer, targets);
    this.copier = new IndexCopier(ports, version, this.indexes);
    const parts = [...job, targets, this.writer, this.loader, this.indexes] as const;
    this.verifier = new RebuildVerifier(...parts);
    this.switcher = new RebuildSwitcher(...parts, this.copier);
  }

  get hasCopiedRows(): boolean {
    return this.loader.hasCopiedRows;
  }

  /** The administrator's indexes that `copyIndexes` or `activate` could not keep. */
  get lostIndexes(): readonly LostIndex[] {
    return this.copier.lost;
  }

  progress(): RebuildProgress {
    const { source } = this.ports;
    // A table of past changes loads no rows for the trimmed entries, so those are no part of its work.
    const skipsTrimmed = this.options.source === 'log' && !this.version.definition.handler.rowsOf;
    let [done, total] = [0, 0];
    for (const partition of this.ports.partitions()) {
      const first = skipsTrimmed ? source.horizon(partition).index : 0;
      done += Math.max(0, (this.version.cursors.get(partition)?.index ?? 0) - first);
      total += Math.max(0, source.head(partition) - first);
    }
    const reason = this.throttle.isPaused ? 'paused' : this.writer.waitReason;
    const { isCatchingUp } = this.loader;
    return { done: Math.min(done, total), total, rows: this.writer.rows, reason, isCatchingUp };
  }

  build(): Promise<void> {
    return this.loader.load();
  }

  /**
   * Empties the new tables and gives them all their indexes. After `IndexBuildFailed`, a job calls
   * this method and starts again with `build`.
   */
  async restartWithIndexes(): Promise<void> {
    await this.withRetry(() => this.indexes.createOnEmptyTables());
    this.writer.rows = 0;
    this.release();
  }

  /**
   * Drops the copies of an administrator's indexes, which may be the cause of a rejected row. If
   * there were any, returns true, and the job starts again with `build`, which keeps the rows.
   */
  restartWithoutCopies(rejection: unknown): Promise<boolean> {
    return this.withRetry(() => this.copier.dropCopies(rejection));
  }

  verify(): Promise<VerificationReport> {
    return this.verifier.verify();
  }

  checkForLostCommits(): Promise<void> {
    return this.verifier.checkForLostCommits();
  }

  /** Copies an administrator's indexes ahead of `activate`, which copies any that are absent. */
  async copyIndexes(): Promise<void> {
    await this.withRetry(() => this.copier.copyAll(() => this.loader.drainBacklog()));
  }

  activate(): Promise<boolean | null> {
    return this.switcher.activate();
  }

  countDifferingRows(checksums: RangeChecksums): Promise<number | null> {
    return this.switcher.countDifferingRows(checksums);
  }

  withRetry<T>(work: () => Promise<T>): Promise<T> {
    return this.writer.withRetry(work);
  }

  /** Frees the log entries that are kept for the rebuild. Call this method when the job has ended. */
  release(): void {
    this.writer.backlog.release();
  }
}
