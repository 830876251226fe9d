import type { Clock, LogIndex, PartitionId } from '@metad/foundation';

interface Waiter {
  readonly partition: PartitionId;
  readonly index: LogIndex;
  readonly settle: (reached: boolean) => void;
}

/**
 * Tracks, per partition, the highest log index whose rows one projection has committed to
 * PostgreSQL. A query that must see a recent write waits on this object instead of polling the
 * database. The values are only cached, and the database may have lost commits, so each query also
 * reads the stored checkpoints.
 */
export class Watermark {
  private readonly indexes = new Map<PartitionId, LogIndex>();
  private readonly waiters = new Set<Waiter>();

  constructor(
    private readonly clock: Clock,
    /** Called when a query starts to wait for the projection to reach a log index. */
    private readonly onAwaited: () => void = () => undefined,
    readonly waitersMax = 10_000,
  ) {}

  /** Returns the partition's highest log index whose rows are committed in PostgreSQL, or 0. */
  at(partition: PartitionId): LogIndex {
    return this.indexes.get(partition) ?? (0 as LogIndex);
  }

  knows(partition: PartitionId): boolean {
    return this.indexes.has(partition);
  }

  /** True while a reader is waiting for the projection to reach an index. */
  get isAwaited(): boolean {
    return this.waiters.size > 0;
  }

  addAwaited(partitions: Set<PartitionId>): void {
    for (const { partition } of this.waiters) partitions.add(partition);
  }

  /**
   * Records the highest log index whose rows are committed, and wakes the queries that wait for it.
   * The index may decrease after a rebuild or a database restore.
   */
  set(partition: PartitionId, index: LogIndex): void {
    this.indexes.set(partition, index);
    for (const waiter of this.waiters) {
      if (waiter.partition === partition && waiter.index <= index) waiter.settle(true);
    }
  }

  /**
   * Resolves to true once the rows of `index` are committed. Resolves to false after `timeoutMs`,
   * or immediately if `waitersMax` readers are already waiting.
   */
  wait(partition: PartitionId, index: LogIndex, timeoutMs: number): Promise<boolean> {
    if (this.at(partition) >= index) return Promise.resolve(true);
    if (timeoutMs <= 0 || this.waiters.size >= this.waitersMax) return Promise.resolve(false);
    return new Promise((resolve) => {
      const cancel = this.clock.after(timeoutMs, () => waiter.settle(false));
      const waiter: Waiter = {
        partition,
        index,
        settle: (reached) => {
          cancel();
          this.waiters.delete(waiter);
          resolve(reached);
        },
      };
      this.waiters.add(waiter);
      this.onAwaited();
    });
  }
}
