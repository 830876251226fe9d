import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { Checkpoint } from '../checkpoint/checkpoint.js';
import type { LastSeenLiveTableState } from '../checkpoint/checkpoint-store.js';
import type { ProjectionLogEntrySource } from './entry-source.js';
import { LagMeter } from './lag-meter.js';
import type { ProjectionVersion } from './projection-version.js';
import { Watermark } from './watermark.js';

export interface DurableCheckpoint {
  readonly partition: PartitionId;
  readonly checkpoint: Checkpoint;
}

/**
 * Caches the checkpoints and lag of every projection, as last read or written by this process. If
 * PostgreSQL loses commits, for example in a crash, the cached checkpoints are ahead of the stored
 * ones. Callers detect such a loss by comparing the two.
 */
export class CheckpointCache {
  private readonly watermarks = new Map<string, Watermark>();
  private readonly checkpoints = new Map<string, Map<PartitionId, Checkpoint>>();
  private readonly meters = new Map<string, LagMeter>();

  constructor(
    private readonly source: ProjectionLogEntrySource,
    private readonly clock: Clock,
    projections: readonly string[],
    private readonly onAwaited: () => void,
  ) {
    for (const name of projections) this.add(name);
  }

  private add(projection: string): void {
    const watermark = new Watermark(this.clock, this.onAwaited);
    this.watermarks.set(projection, watermark);
    this.meters.set(projection, new LagMeter(this.source, watermark, this.clock));
  }

  remove(projection: string): void {
    for (const kept of [this.watermarks, this.meters, this.checkpoints]) kept.delete(projection);
  }

  /** True if the cache holds checkpoints. False before they are loaded and after it is cleared. */
  get isKnown(): boolean {
    return this.checkpoints.size > 0;
  }

  /** True while a reader is waiting for rows of any projection. */
  get isAwaited(): boolean {
    for (const watermark of this.watermarks.values()) if (watermark.isAwaited) return true;
    return false;
  }

  /** Returns the partitions whose rows a reader is waiting for. */
  awaited(): ReadonlySet<PartitionId> {
    const partitions = new Set<PartitionId>();
    for (const watermark of this.watermarks.values()) watermark.addAwaited(partitions);
    return partitions;
  }

  watermark(projection: string): Watermark | null {
    return this.watermarks.get(projection) ?? null;
  }

  lag(projection: string): LagMeter | null {
    return this.meters.get(projection) ?? null;
  }

  indexOf(projection: string, partition: PartitionId): LogIndex {
    return this.checkpoints.get(projection)?.get(partition)?.index ?? (0 as LogIndex);
  }

  of(projection: string): readonly DurableCheckpoint[] {
    const checkpoints = this.checkpoints.get(projection) ?? new Map<PartitionId, Checkpoint>();
    return [...checkpoints].map(([partition, checkpoint]) => ({ partition, checkpoint }));
  }

  remembered(versions: readonly ProjectionVersion[]): readonly LastSeenLiveTableState[] {
    return versions.map(({ name: projection, version }) => {
      const indexes = this.of(projection).reduce((sum, one) => sum + one.checkpoint.index, 0);
      return { projection, version, indexes };
    });
  }

  forget(): void {
    this.checkpoints.clear();
  }

  /** Updates every projection's lag measurement after new entries were applied in a partition. */
  advanced(partition: PartitionId): void {
    for (const meter of this.meters.values()) meter.advanced(partition);
  }

  /** Caches a projection's checkpoints after they have been loaded from the database. */
  loaded(version: ProjectionVersion): void {
    this.checkpoints.delete(version.name);
    if (!this.watermarks.has(version.name)) this.add(version.name);
    for (const cursor of version.cursors.values()) {
      const { partition, index, time } = cursor;
      this.moved(version.name, partition, cursor.checkpoint());
      this.lag(version.name)?.loaded(partition, index > 0 ? this.clock.now() - time : 0);
    }
  }

  /** Caches a projection's new checkpoint. Call this method after the checkpoint is committed. */
  moved(projection: string, partition: PartitionId, checkpoint: Checkpoint): void {
    let checkpoints = this.checkpoints.get(projection);
    if (!checkpoints) {
      checkpoints = new Map<PartitionId, Checkpoint>();
      this.checkpoints.set(projection, checkpoints);
    }
    checkpoints.set(partition, checkpoint);
    this.watermarks.get(projection)?.set(partition, checkpoint.index);
    this.meters.get(projection)?.absorbed(partition);
  }
}
