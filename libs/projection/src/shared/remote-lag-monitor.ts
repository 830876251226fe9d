import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { ProjectionProcessor } from '../processor/projection-processor.js';

export interface RemoteLagMonitorDependencies {
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly processor: Pick<ProjectionProcessor, 'versions' | 'watermark' | 'pollCheckpoints'>;
  /** Returns the partitions whose newest entries this node may not have. */
  partitions(): readonly PartitionId[];
  /** Returns a partition's commit index in the cluster, or null if it cannot be determined now. */
  committed(partition: PartitionId): Promise<LogIndex | null>;
}

/** A commit index, with the monotonic times of the first and last request that returned it. */
interface Sample {
  index: LogIndex;
  readonly firstAt: number;
  lastAt: number;
}

/** The progress of one projection in one partition. */
interface Backlog {
  /** The tables contain every entry that was committed before this monotonic time. */
  currentAt: number;
  /** The commit indexes that the tables have not reached, oldest first. */
  readonly pending: Sample[];
}

/** Maximum number of pending samples in a backlog. Further samples are merged into the last one. */
const samplesMax = 32;

/**
 * Measures the lag of the tables in partitions that have no up-to-date replica on this node. Each
 * measurement asks the leaders for their commit indexes and reads the stored checkpoints, so its
 * cost does not depend on the number of commands.
 */
export class RemoteLagMonitor {
  /** The partitions whose leader did not answer during the last measurement. */
  unanswered: readonly PartitionId[] = [];
  private backlogs = new Map<string, ReadonlyMap<PartitionId, Backlog>>();
  private measuredAt = 0;
  private measuring: Promise<void> | null = null;

  constructor(private readonly ports: RemoteLagMonitorDependencies) {}

  /** Takes a measurement, or waits for the one in progress. Never rejects. */
  measure(): Promise<void> {
    this.measuring ??= this.sample().finally(() => (this.measuring = null));
    return this.measuring;
  }

  /** Returns the number of entries that a projection lacked in a partition when last measured. */
  lagEntries(projection: string, partition: PartitionId): number {
    const newest = this.backlogs.get(projection)?.get(partition)?.pending.at(-1);
    return newest ? Math.max(0, newest.index - this.reached(projection, partition)) : 0;
  }

  /**
   * Returns how long a projection's oldest missing entry had been known at the last measurement.
   * The result can be too low by the interval between two measurements.
   */
  lagMs(projection: string): number {
    const backlogs = [...(this.backlogs.get(projection)?.values() ?? [])];
    const times = backlogs.map(({ pending }) => pending[0]?.firstAt ?? this.measuredAt);
    return this.measuredAt - Math.min(this.measuredAt, ...times);
  }

  /**
   * Returns a guaranteed upper bound on a projection's lag in the monitored partitions. Returns
   * Infinity if the tables were never seen to be current.
   */
  lagBoundMs(projection: string): number {
    const now = this.ports.clock.monotonic();
    const backlogs = this.backlogs.get(projection);
    let oldest = now;
    for (const partition of this.ports.partitions()) {
      oldest = Math.min(oldest, backlogs?.get(partition)?.currentAt ?? -Infinity);
    }
    return now - oldest;
  }

  private async sample(): Promise<void> {
    const { clock, processor } = this.ports;
    const partitions = this.ports.partitions();
    if (partitions.length === 0) {
      this.backlogs.clear();
      this.unanswered = [];
      return;
    }
    const at = clock.monotonic();
    const indexes = await Promise.all(partitions.map((one) => this.ports.committed(one)));
    // The processor reports database failures. With stale checkpoints, the measured lag only grows.
    await processor.pollCheckpoints(partitions).catch(() => undefined);
    const updated = new Map<string, ReadonlyMap<PartitionId, Backlog>>();
    for (const { name } of processor.versions) {
      const backlogs = new Map<PartitionId, Backlog>();
      for (const [place, partition] of partitions.entries()) {
        const backlog = this.backlogs.get(name)?.get(partition) ?? {
          currentAt: -Infinity,
          pending: [],
        };
        const index = indexes[place] ?? null;
        if (index !== null) addSample(backlog, index, at);
        removeReachedSamples(backlog, this.reached(name, partition));
        backlogs.set(partition, backlog);
      }
      updated.set(name, backlogs);
    }
    this.backlogs = updated;
    this.measuredAt = clock.monotonic();
    this.unanswered = partitions.filter((_, place) => indexes[place] === null);
  }

  private reached(projection: string, partition: PartitionId): number {
    return this.ports.processor.watermark(projection)?.at(partition) ?? 0;
  }
}

function addSample({ pending }: Backlog, index: LogIndex, at: number): void {
  const last = pending.at(-1);
  if (last && (last.index === index || pending.length >= samplesMax)) {
    last.index = index;
    last.lastAt = at;
  } else pending.push({ index, firstAt: at, lastAt: at });
}

function removeReachedSamples(backlog: Backlog, reached: number): void {
  const count = backlog.pending.findLastIndex(({ index }) => index <= reached) + 1;
  backlog.currentAt = backlog.pending.splice(0, count).at(-1)?.lastAt ?? backlog.currentAt;
}
