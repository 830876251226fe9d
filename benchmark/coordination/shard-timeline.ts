/** Reads the system's monotonic clock, whose values are comparable between processes. */
export const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** A worker's report that its handler for a shard started, or that the handler's signal aborted. */
export interface ShardEvent {
  readonly type: 'start' | 'stop';
  readonly shardId: string;
  readonly fence: number;
  readonly instance: string;
  readonly at: number;
}

/** The period in which one worker served one shard under one fence. */
export interface Tenure {
  readonly shardId: string;
  readonly fence: number;
  readonly instance: string;
  readonly startedAt: number;
  stoppedAt: number | null;
}

/** Collects the reports of all workers. Reports of different workers may arrive in any order. */
export class ShardTimeline {
  private readonly tenures: Tenure[] = [];

  record({ type, shardId, fence, instance, at }: ShardEvent): void {
    if (type === 'start') {
      this.tenures.push({ shardId, fence, instance, startedAt: at, stoppedAt: null });
      return;
    }
    for (const tenure of this.servedBy(instance)) {
      if (tenure.shardId === shardId && tenure.fence === fence) tenure.stoppedAt = at;
    }
  }

  /** Ends all tenures of a worker that was killed and could not report their end. */
  recordKill(instance: string, at: number): void {
    for (const tenure of this.servedBy(instance)) tenure.stoppedAt = at;
  }

  /** Returns the tenures of a worker that have not ended. */
  servedBy(instance: string): Tenure[] {
    return this.tenures.filter((one) => one.instance === instance && one.stoppedAt === null);
  }

  /** Returns the next tenure of the same shard, or undefined if none has started yet. */
  successorOf({ shardId, startedAt }: Tenure): Tenure | undefined {
    return this.tenures
      .filter((one) => one.shardId === shardId && one.startedAt > startedAt)
      .sort((a, b) => a.startedAt - b.startedAt)[0];
  }

  /** Throws an error if two tenures of a shard overlap, or if a shard's fence did not rise. */
  assertExclusive(): void {
    for (const tenure of this.tenures) {
      const next = this.successorOf(tenure);
      if (!next) continue;
      if (next.startedAt < (tenure.stoppedAt ?? Infinity)) {
        throw new Error(`${tenure.instance} and ${next.instance} served ${tenure.shardId} at once`);
      }
      if (next.fence <= tenure.fence) {
        throw new Error(
          `the fence of ${tenure.shardId} went from ${tenure.fence} to ${next.fence}`,
        );
      }
    }
  }
}
