import type { Clock, PartitionId } from '@metad/foundation';

interface Stopwatch {
  /** The time that was counted before `runningSince`. */
  countedMs: number;
  /** A reading of the monotonic clock, or null while the partition has no known leader. */
  runningSince: number | null;
}

/**
 * Measures for each partition how long it has had a leader since this node applied its last
 * timestamped entry. Time without a leader is left out, because nobody can renew a lease then.
 */
export class LeaderTimeTracker {
  private readonly stopwatches = new Map<PartitionId, Stopwatch>();

  constructor(private readonly clock: Clock) {}

  /** Returns the measured time in milliseconds. */
  of(partition: PartitionId): number {
    const { countedMs, runningSince } = this.stopwatchOf(partition);
    return runningSince === null ? countedMs : countedMs + this.clock.monotonic() - runningSince;
  }

  reset(partition: PartitionId): void {
    const stopwatch = this.stopwatchOf(partition);
    stopwatch.countedMs = 0;
    if (stopwatch.runningSince !== null) stopwatch.runningSince = this.clock.monotonic();
  }

  setHasLeader(partition: PartitionId, hasLeader: boolean): void {
    const stopwatch = this.stopwatchOf(partition);
    stopwatch.countedMs = this.of(partition);
    stopwatch.runningSince = hasLeader ? this.clock.monotonic() : null;
  }

  forget(partition: PartitionId): void {
    this.stopwatches.delete(partition);
  }

  private stopwatchOf(partition: PartitionId): Stopwatch {
    let stopwatch = this.stopwatches.get(partition);
    if (stopwatch === undefined) {
      stopwatch = { countedMs: 0, runningSince: null };
      this.stopwatches.set(partition, stopwatch);
    }
    return stopwatch;
  }
}
