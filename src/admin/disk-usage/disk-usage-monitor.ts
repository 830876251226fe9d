import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import { PeriodicTask, type Clock } from '@metad/foundation';
import type { SqlSession } from '@metad/projection';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { RaftNodeResources } from '../../consensus/raft/raft-node-resources.js';
import { ProjectionService } from '../../projection/projection.service.js';
import { GrowthRate } from './growth-rate.js';

/** Interval between measurements while neither the dashboard nor Prometheus asks for the sizes. */
const measureEveryMs = 60_000;
/** A request for the sizes starts a new measurement once the last measurement has this age. */
const measurementAgeMsMax = 5_000;

/** The size and the growth of a store. A value is null until it has been measured. */
export interface StoreUsage {
  readonly bytes: number | null;
  readonly bytesPerDay: number | null;
}

export interface DiskUsage {
  readonly snapshotBytes: number;
  /** The log, the archive and the snapshots of this node together. */
  readonly files: StoreUsage;
  readonly sqlHistory: StoreUsage;
}

/** Measures the disk space that this node's files and the SQL history take, and their growth. */
@Injectable()
export class DiskUsageMonitor implements OnModuleInit, OnModuleDestroy {
  private sqlHistoryBytes: number | null = null;
  private readonly fileGrowth = new GrowthRate();
  private readonly sqlHistoryGrowth = new GrowthRate();
  private isMeasuringSql = false;
  private measuredAt = -Infinity;
  private readonly task: PeriodicTask;

  constructor(
    private readonly raft: RaftNodeResources,
    @Inject(ProjectionService) private readonly projections: ProjectionService | null,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    this.task = new PeriodicTask(clock, measureEveryMs, () => this.measure());
  }

  onModuleInit(): void {
    this.task.start();
  }

  onModuleDestroy(): Promise<void> {
    return this.task.stop();
  }

  /** Returns the latest measurements at once, so that a slow database delays no caller. */
  usage(): DiskUsage {
    this.measure();
    return {
      snapshotBytes: this.raft.snapshots.bytes(),
      files: { bytes: this.fileBytes(), bytesPerDay: this.fileGrowth.bytesPerDay() },
      sqlHistory: { bytes: this.sqlHistoryBytes, bytesPerDay: this.sqlHistoryGrowth.bytesPerDay() },
    };
  }

  private fileBytes(): number {
    const { log, archive, snapshots } = this.raft;
    return log.stats().bytesOnDisk + archive.stats().bytes + snapshots.bytes();
  }

  private measure(): void {
    const now = this.clock.monotonic();
    if (now - this.measuredAt < measurementAgeMsMax) return;
    this.measuredAt = now;
    this.fileGrowth.add(now, this.fileBytes());
    const { projections } = this;
    if (!projections?.session || this.isMeasuringSql) return;
    this.isMeasuringSql = true;
    void measureSqlHistory(projections.session.database, projections.schema().schema)
      .then((bytes) => {
        this.sqlHistoryBytes = bytes;
        this.sqlHistoryGrowth.add(now, bytes);
      })
      .catch((err: unknown) => this.logger.debug({ err }, 'failed to measure the SQL history'))
      .finally(() => (this.isMeasuringSql = false));
  }
}

/**
 * Returns the size of all versions of the history table in a schema, including their indexes and
 * the space that deleted rows have left for reuse.
 */
async function measureSqlHistory(database: SqlSession, schema: string): Promise<number> {
  const { rows } = await database.run<{ bytes: number }>({
    text: `SELECT coalesce(sum(pg_total_relation_size(c.oid)), 0)::float8 AS bytes
      FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
      WHERE n.nspname = $1 AND c.relkind = 'r' AND c.relname ~ '^history_(v[0-9]+|_retained)$'`,
    values: [schema],
  });
  return rows[0]?.bytes ?? 0;
}
