import { backoffMs, type Clock } from '@metad/foundation';

/** Number of failures of a shard's handler after which a worker refuses the shard. */
export const shardFailuresMax = 5;
/** Duration of a worker's first refusal of a shard. Each further refusal lasts twice as long. */
export const refusalMsMin = 30_000;
export const refusalMsMax = 600_000;
/** Time without a failure after which a worker forgets a shard's failures and refusals. */
export const failuresKeptMs = 1_800_000;

interface FailingShard {
  failures: number;
  endedRefusals: number;
  /** Ends the current refusal. Null while the worker accepts the shard. */
  endRefusal: (() => void) | null;
  cancelTimer: () => void;
}

/**
 * Decides which shards a worker refuses because their handlers keep failing. A refusal only asks
 * the assigner to move the shard. The worker retries for as long as the map assigns the shard to
 * it, because there may be no other worker.
 */
export class ShardRefusals {
  private readonly shards = new Map<string, FailingShard>();

  constructor(
    private readonly clock: Clock,
    /** Publishes a refusal, and returns a function that withdraws it. */
    private readonly refuse: (shardId: string) => () => void,
  ) {}

  /**
   * Counts a failure of a shard's handler. A failure during a refusal restarts its duration. The
   * count outlasts a refusal, so if the shard returns, a single failure starts the next, longer
   * refusal.
   */
  recordFailure(shardId: string): void {
    const shard: FailingShard = this.shards.get(shardId) ?? {
      failures: 0,
      endedRefusals: 0,
      endRefusal: null,
      cancelTimer: () => {},
    };
    const forgetAfter = (delayMs: number): void => {
      shard.cancelTimer = this.clock.after(delayMs, () => this.shards.delete(shardId));
    };
    this.shards.set(shardId, shard);
    shard.cancelTimer();
    shard.failures += 1;
    if (shard.failures < shardFailuresMax) return forgetAfter(failuresKeptMs);
    shard.endRefusal ??= this.refuse(shardId);
    const refusalMs = backoffMs({ baseMs: refusalMsMin, capMs: refusalMsMax }, shard.endedRefusals);
    shard.cancelTimer = this.clock.after(refusalMs, () => {
      shard.endRefusal?.();
      shard.endRefusal = null;
      forgetAfter(failuresKeptMs - refusalMs);
      shard.endedRefusals += 1;
    });
  }

  /** Withdraws all refusals. */
  close(): void {
    for (const { cancelTimer, endRefusal } of this.shards.values()) {
      cancelTimer();
      endRefusal?.();
    }
    this.shards.clear();
  }
}
