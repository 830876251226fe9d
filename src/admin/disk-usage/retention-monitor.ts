import { Inject, Injectable } from '@nestjs/common';
import type { Clock } from '@metad/foundation';
import { retentionPolicyOf, type RetentionPolicy } from '@metad/state-machine';
import { CLOCK } from '../../common/tokens.js';
import { RaftNodeResources } from '../../consensus/raft/raft-node-resources.js';
import { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { ProjectionService } from '../../projection/projection.service.js';
import { TrimLag, type TrimProgress } from './trim-lag.js';

/** A summary is reused for this long, because one scrape reads it once for every metric. */
const summaryAgeMsMax = 1_000;

/** The retention policy, and how far this node has carried it out. */
export interface RetentionSummary extends RetentionPolicy {
  /** The time of the latest horizon of any partition, or null if no partition has a horizon. */
  readonly horizonAt: number | null;
  readonly retainedEntries: number;
  readonly fileLagMs: number;
  readonly sqlLagMs: number;
}

/** Summarizes the horizons of all partitions on demand. Nothing is collected between requests. */
@Injectable()
export class RetentionMonitor {
  private readonly fileLag = new TrimLag();
  private readonly sqlLag = new TrimLag();
  /** For each partition, the log index up to which the SQL history was last seen to be trimmed. */
  private readonly sqlTrimmedThrough = new Map<number, number>();
  private isReadingSql = false;
  private last: { readonly summary: RetentionSummary; readonly at: number } | null = null;

  constructor(
    private readonly raft: RaftNodeResources,
    private readonly machines: PartitionStateMachines,
    @Inject(ProjectionService) private readonly projections: ProjectionService | null,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  summary(): RetentionSummary {
    const now = this.clock.monotonic();
    if (this.last !== null && now - this.last.at < summaryAgeMsMax) return this.last.summary;
    const { machines, raft } = this;
    const files: TrimProgress[] = [];
    let horizonAt: number | null = null;
    let retainedEntries = 0;
    for (const partition of machines.localPartitions()) {
      const { index: horizon, at } = machines.user(partition).horizon();
      retainedEntries += Math.max(0, (raft.node.status(partition)?.applied ?? 0) - horizon);
      if (horizon === 0) continue;
      horizonAt = Math.max(horizonAt ?? 0, at);
      const { removedThrough } = raft.node.retentionStatus(partition);
      files.push({ partition, horizon, removedThrough });
    }
    const system = machines.system.state();
    const { keepMs = null, maxEntries = null } = system === null ? {} : retentionPolicyOf(system);
    const summary = {
      keepMs,
      maxEntries,
      horizonAt,
      retainedEntries,
      fileLagMs: this.fileLag.observe(now, files),
      sqlLagMs: this.sqlLag.observe(now, this.sqlProgress(files)),
    };
    this.last = { summary, at: now };
    return summary;
  }

  /** Returns the last known progress of the SQL history, and refreshes it in the background. */
  private sqlProgress(horizons: readonly TrimProgress[]): readonly TrimProgress[] {
    const { projections } = this;
    if (projections === null) return [];
    const progress = horizons.map(({ partition, horizon }) => {
      return { partition, horizon, removedThrough: this.sqlTrimmedThrough.get(partition) ?? 0 };
    });
    if (!this.isReadingSql) void this.readSqlProgress(projections, progress);
    return progress;
  }

  private async readSqlProgress(
    projections: ProjectionService,
    progress: readonly TrimProgress[],
  ): Promise<void> {
    this.isReadingSql = true;
    try {
      for (const { partition, horizon, removedThrough } of progress) {
        if (removedThrough >= horizon) continue;
        this.sqlTrimmedThrough.set(partition, await projections.trimmedThrough(partition));
      }
    } catch {
      // The projections report an unreachable database. The lag grows until the database is back.
    } finally {
      this.isReadingSql = false;
    }
  }
}
