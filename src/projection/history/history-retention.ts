import { asLogIndex, BackgroundPacer, PeriodicTask, type PartitionId } from '@metad/foundation';
import { HISTORY_START_EVENT_TYPE } from '@metad/kinds/queries';
import {
  describeFailure,
  FencedError,
  HistoryTrimmer,
  isLockTimeout,
  receiveRecords,
  type ProjectionVersion,
  type Row,
  HistoryVacuum,
} from '@metad/projection';
import { PositionCompacted } from '@metad/reads';
import type { ProjectionJobDependencies } from '../jobs/jobs-ports.js';
import type { ProjectionJobRunner } from '../jobs/projection-job-runner.js';
import { trimRetainedHistory } from '../jobs/retained-history.js';
import type { ProjectionEngineDependencies } from '../projection-ports.js';
import type { Lineage } from './former-layouts.js';
import { publishSnapshotHorizon } from './snapshot-horizon.js';

interface HistoryRetentionDependencies
  extends
    Lineage,
    Pick<ProjectionEngineDependencies, 'placement' | 'trimPoint'>,
    Pick<
      ProjectionJobDependencies,
      'database' | 'processor' | 'source' | 'clock' | 'partitions' | 'onTrouble'
    > {
  readonly jobs: ProjectionJobRunner;
  /** Returns true if this node writes the partition's rows. */
  writes(partition: PartitionId): boolean;
}

/** Returns true if a step has only collided with another writer or with a newer horizon. */
const isConflict = (error: unknown): boolean =>
  error instanceof FencedError || error instanceof PositionCompacted || isLockTimeout(error);

const periodMs = 500;
/** Interval between searches for retired tables while no horizon moves. */
const sweepMs = 5_000;
/**
 * The longest rest of a busy node between two rounds. Every trim loads the base and rewrites start
 * rows, so fewer and larger trims cost less for each removed row.
 */
const restMsMax = 15_000;

/**
 * Makes the database follow the horizons of the partitions that this node writes. It trims the live
 * history table and `history__retained`, and drops table versions that the horizon has passed. While
 * no partition has a horizon, it only checks each live history table once.
 */
export class HistoryRetention {
  private readonly rounds: PeriodicTask;
  private readonly trimmer: HistoryTrimmer;
  private readonly vacuum: HistoryVacuum;
  /** For each live history table, the horizon to which this node has seen each partition trimmed. */
  private readonly trimmed = new WeakMap<ProjectionVersion, Map<PartitionId, number>>();
  private readonly swept = new Map<PartitionId, { readonly index: number; readonly at: number }>();
  private readonly failures = new Map<string, string>();
  private readonly pacer = new BackgroundPacer(restMsMax);
  private isStopped = false;

  constructor(private readonly ports: HistoryRetentionDependencies) {
    this.rounds = new PeriodicTask(ports.clock, periodMs, () => this.round());
    this.vacuum = new HistoryVacuum(ports);
    this.trimmer = new HistoryTrimmer({
      ...ports,
      baseAt: async (partition, index) => {
        try {
          return await receiveRecords((await ports.source.recordsAt(partition, index)).records);
        } catch (error) {
          const hasMoved = ports.source.horizon(partition).index > index;
          // A new replica may still receive the base from another one. A sole writer without a
          // replica has asked a complete one.
          const { placement } = ports;
          const isFinal = !placement.isLocal(partition) || placement.hasHistory(partition);
          const isLost = !hasMoved && isFinal;
          if (error instanceof PositionCompacted && isLost) return null;
          throw error;
        }
      },
      deriveStartRow: (row) => this.deriveStartRow(row),
    });
  }

  start(): void {
    this.rounds.start(0);
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await this.rounds.stop();
  }

  private live(): ProjectionVersion | undefined {
    return this.ports.processor.versions.find(({ name }) => name === 'history');
  }

  private async round(): Promise<void> {
    const { clock, source } = this.ports;
    const startedAt = clock.monotonic();
    const appliedCount = this.ports.partitions().reduce((sum, one) => sum + source.head(one), 0);
    if (this.pacer.isResting(startedAt, appliedCount)) return;
    let deleted = 0;
    for (const partition of this.ports.partitions()) {
      if (this.isStopped || this.ports.processor.state !== 'running') return;
      if (!this.ports.writes(partition)) continue;
      await this.attempt(`trim the history of partition ${partition}`, async () => {
        deleted += await this.trim(partition);
      });
      await this.attempt(`drop retired tables of partition ${partition}`, () =>
        this.sweep(partition),
      );
    }
    const live = this.live();
    if (!live || deleted === 0) return;
    await this.attempt('vacuum the history table', () => this.vacuum.trimmed(live, deleted));
    this.pacer.restAfterPass(startedAt, clock.monotonic());
  }

  /** Trims a partition of the live history table if necessary. Returns the number of rows deleted. */
  private async trim(partition: PartitionId): Promise<number> {
    const { ports } = this;
    const live = this.live();
    if (!live || (live.fault && live.fault.kind !== 'paused')) return 0;
    let trimmed = this.trimmed.get(live);
    if (!trimmed) this.trimmed.set(live, (trimmed = new Map<PartitionId, number>()));
    const { at } = ports.source.horizon(partition);
    const horizon = { index: ports.trimPoint(partition), at };
    if (trimmed.get(partition) === horizon.index) return 0;
    if (!trimmed.has(partition)) await publishSnapshotHorizon(ports, live, partition);
    let deleted = 0;
    if (horizon.index > 0) {
      if (live.fault) return 0;
      const written = ports.processor.watermark(live.name);
      if ((await written?.wait(partition, asLogIndex(horizon.index), periodMs)) !== true) return 0;
      await trimRetainedHistory(ports, partition);
      deleted = await this.trimmer.trim(live, partition, horizon);
    }
    trimmed.set(partition, horizon.index);
    return deleted;
  }

  private async sweep(partition: PartitionId): Promise<void> {
    const { index } = this.ports.source.horizon(partition);
    const at = this.ports.clock.monotonic();
    const last = this.swept.get(partition);
    if (index === 0 || (last?.index === index && at - last.at < sweepMs)) return;
    await this.ports.jobs.dropBehindHorizon(partition);
    this.swept.set(partition, { index, at });
  }

  /**
   * Turns a record's last change into its start row. The result differs from the row of a base only
   * if a lease was renewed after the change.
   */
  private deriveStartRow(row: Row): Row | null {
    const columns = this.live()?.tables[0]?.shape.columns ?? [];
    const cell = (name: string) => row[columns.findIndex((column) => column.name === name)];
    if (cell('record') === null) return null;
    const start: Readonly<Record<string, Row[number]>> = {
      step: 0,
      type: HISTORY_START_EVENT_TYPE,
      data: cell('record') === '{}' ? null : '{}',
      command: null,
      command_id: null,
      actor: null,
      proved_by: null,
      reason: null,
    };
    return row.map((value, at) => {
      const replacement = start[columns[at]?.name ?? ''];
      return replacement === undefined ? value : replacement;
    });
  }

  /** Runs one step of a round. A failed step is reported once and repeated in the next round. */
  private async attempt(step: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
      this.failures.delete(step);
    } catch (error) {
      if (this.isStopped || isConflict(error)) return;
      const reason = describeFailure(error);
      if (this.failures.get(step) !== reason)
        this.ports.onTrouble(`failed to ${step}: ${reason}`, null);
      this.failures.set(step, reason);
    }
  }
}
