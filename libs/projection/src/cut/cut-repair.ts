import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { Positions } from './cut.js';

/** Delay before another attempt, after one has failed. */
const retryMs = 1_000;

interface CutRepairPorts {
  readonly clock: Pick<Clock, 'monotonic'>;
  partitions(): readonly PartitionId[];
  listIndex(partition: PartitionId): Promise<LogIndex>;
  /** Called when the answers of all partitions have arrived. */
  wake(): void;
}

/** The cursors of the running projections in each partition. */
export interface CursorRange {
  readonly lowest: (partition: PartitionId) => number;
  readonly highest: (partition: PartitionId) => number;
}

/**
 * Brings tables that may end inside a transaction back to a cut.
 *
 * The repair takes the cursors as its *origin*, and then asks every partition for its list index.
 * Whatever the entries up to the origin require lies at or before those indexes. From the origin on,
 * batches end at cuts again, except that they ignore the parts that were prepared up to the origin.
 * The commits of those parts are covered by the list indexes too. The first such cut that reaches
 * the list indexes is therefore a true cut.
 *
 * Waiting for cuts stalls the tables if a partition is unavailable. An attempt therefore begins with
 * an additional round of list indexes, and takes its origin only when the tables have reached them.
 */
export class CutRepair {
  origin: Positions | null = null;
  /** The latest request for list indexes. `indexes` is null until all partitions have answered. */
  private round: { indexes: Positions | null } | null = null;
  private retryAt = -Infinity;

  constructor(private readonly ports: CutRepairPorts) {}

  /** Takes the next step, if one is due. Call it before a batch is collected. */
  advance(cursors: CursorRange): void {
    if (this.round === null) {
      if (this.ports.clock.monotonic() >= this.retryAt) void this.requestListIndexes();
    } else if (this.origin === null && this.hasReachedIndexes(cursors)) {
      this.origin = new Map(this.ports.partitions().map((one) => [one, cursors.highest(one)]));
      void this.requestListIndexes();
    }
  }

  /** Returns true if the cursors form a cut. Every batch since the origin must have ended at one. */
  isComplete(cursors: CursorRange): boolean {
    return this.origin !== null && this.hasReachedIndexes(cursors);
  }

  /** Ends the attempt, if one is running. */
  cancel(): void {
    if (this.round === null) return;
    this.origin = null;
    this.round = null;
    this.retryAt = this.ports.clock.monotonic() + retryMs;
  }

  private hasReachedIndexes(cursors: CursorRange): boolean {
    const indexes = this.round?.indexes ?? null;
    return indexes !== null && [...indexes].every(([one, index]) => cursors.lowest(one) >= index);
  }

  private async requestListIndexes(): Promise<void> {
    const { ports } = this;
    const round: NonNullable<CutRepair['round']> = { indexes: null };
    this.round = round;
    try {
      const answers = ports
        .partitions()
        .map(async (one) => [one, await ports.listIndex(one)] as const);
      round.indexes = new Map(await Promise.all(answers));
    } catch {
      // The consensus layer reports an unavailable partition.
      if (this.round === round) this.cancel();
    }
    ports.wake();
  }
}
