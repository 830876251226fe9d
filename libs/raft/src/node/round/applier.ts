import type { Entry } from '../../core/index.js';
import type { Partition } from '../partition/partition.js';

/** The limits and callbacks that the Raft node provides for applying committed entries. */
interface ApplyHost {
  readonly entriesPerTurn: number;
  readonly entriesPerPartitionTurn: number;
  /**
   * Called after `count` log entries have been applied to a partition's state machine. The last of
   * them has the index `partition.appliedIndex`.
   */
  onApplied(partition: Partition, count: number): void;
  /** Called when the state machine throws, which stops the replica. */
  onApplyFailed(partition: Partition, error: unknown): void;
}

/**
 * Applies committed entries to the state machines fairly. It limits both the total entries per
 * event loop turn and the entries of each partition per turn.
 */
export class Applier {
  private waiting: Partition[] = [];

  constructor(private readonly host: ApplyHost) {}

  get isIdle(): boolean {
    return this.waiting.length === 0;
  }

  enqueue(partition: Partition, entries: readonly Entry[]): void {
    partition.applying.push(entries);
    this.resume(partition);
  }

  /**
   * Schedules a partition's pending committed entries to be applied, for example after a snapshot
   * has been restored.
   */
  resume(partition: Partition): void {
    if (partition.applyScheduled || partition.applying.isEmpty) return;
    partition.applyScheduled = true;
    this.waiting.push(partition);
  }

  /** Applies as many entries as one event loop turn allows. */
  slice(): void {
    let budget = this.host.entriesPerTurn;
    const { waiting } = this;
    this.waiting = [];
    for (const partition of waiting) {
      partition.applyScheduled = false;
      if (partition.state === 'stopped') partition.applying.clear();
      if (partition.state === 'installing' || partition.applying.isEmpty) continue;
      if (budget > 0) budget -= this.applySome(partition, budget);
      this.resume(partition);
    }
  }

  private applySome(partition: Partition, budget: number): number {
    const limit = Math.min(budget, this.host.entriesPerPartitionTurn);
    let count = 0;
    try {
      while (count < limit) {
        const entry = partition.applying.peek();
        if (entry === null) break;
        applyOne(partition, entry);
        partition.applying.shift();
        count += 1;
        // End the batch at a future horizon, so that a snapshot can be taken exactly there.
        if (partition.isAtFutureHorizon) break;
      }
    } catch (error) {
      this.host.onApplyFailed(partition, error);
      return count;
    }
    if (count > 0) this.host.onApplied(partition, count);
    return count;
  }
}

function applyOne(partition: Partition, entry: Entry): void {
  const { proposals } = partition;
  const result = partition.machine.apply(entry, proposals.attachmentOf(entry));
  partition.appliedIndex = entry.index;
  proposals.applied(entry, result, partition.leader);
}
