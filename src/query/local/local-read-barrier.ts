import { Inject, Injectable } from '@nestjs/common';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { ListScope } from '@metad/state-machine';
import { leaderSearchTimeoutMs } from '../../command/leader-wait-queue.js';
import { CLOCK } from '../../common/tokens.js';
import { ConsensusService } from '../../consensus/consensus.service.js';
import { PartitionDirectory } from '../../consensus/state/partition-directory.js';
import { ReplicaLagEstimator } from '../../consensus/replicas/replica-lag-estimator.js';
import {
  TransactionBarrier,
  type PartSelector,
} from '../../consensus/transactions/transaction-barrier.js';
import { incarnationsSharing } from '../../projection/history/forked-incarnation.js';

/**
 * Measures how fresh this node's state machines are, and waits until they are fresh enough for a
 * read.
 */
@Injectable()
export class LocalReadBarrier {
  /**
   * By partition, the monotonic time at which the last successful linearizable read barrier
   * started.
   */
  private readonly confirmedAt = new Map<PartitionId, number>();

  constructor(
    private readonly consensus: ConsensusService,
    private readonly directory: PartitionDirectory,
    @Inject(CLOCK) private readonly clock: Clock,
    private readonly lag: ReplicaLagEstimator,
    private readonly transactionBarrier: TransactionBarrier,
  ) {}

  incarnation(): string {
    return this.directory.cluster().incarnation;
  }

  /** Returns true if an entry in the logs of the given incarnation is also in the current logs. */
  sharesEntry(incarnation: string, entry: { partition: number; index: number }): boolean {
    return incarnationsSharing(this.directory.cluster(), entry).includes(incarnation);
  }

  /** Returns all partitions except the system partition, in ascending order. */
  partitions(): readonly PartitionId[] {
    return this.directory.map().partitions();
  }

  appliedIndex(partition: PartitionId): LogIndex {
    return this.consensus.node.appliedIndex(partition);
  }

  /**
   * Returns the log index that a linearizable read must wait for. Waits for a new leader if needed,
   * but no longer than a command would. Throws NO_LEADER.
   */
  readIndex(partition: PartitionId, timeoutMs: number): Promise<LogIndex> {
    return this.consensus.readIndex(partition, Math.min(timeoutMs, leaderSearchTimeoutMs));
  }

  /** Like `readIndex`, but the index also covers the decided transactions in the scope. */
  listIndex(partition: PartitionId, scope: ListScope, timeoutMs: number): Promise<LogIndex> {
    const leaderMs = Math.min(timeoutMs, leaderSearchTimeoutMs);
    return this.transactionBarrier.listIndex(partition, scope, leaderMs, timeoutMs);
  }

  waitForParts(
    partition: PartitionId,
    readIndex: LogIndex,
    select: PartSelector,
  ): Promise<void> | undefined {
    return this.transactionBarrier.waitForParts(partition, readIndex, select);
  }

  /** Resolves when this node has applied `index`. Throws POSITION_NOT_REACHED. */
  reach(partition: PartitionId, index: LogIndex, timeoutMs: number): Promise<void> {
    return this.consensus.reach(partition, index, timeoutMs);
  }

  /**
   * Returns a guaranteed upper bound on this node's staleness in a partition: the time since its
   * last successful ReadIndex request. If that time exceeds `enoughMs`, sends a new ReadIndex
   * request, waits until this node has caught up, and returns 0. If that fails, returns the old
   * bound, or Infinity if there is none.
   */
  async boundMs(partition: PartitionId, enoughMs: number, timeoutMs: number): Promise<number> {
    const now = this.clock.monotonic();
    const last = this.confirmedAt.get(partition);
    if (last !== undefined && now - last <= enoughMs) return now - last;
    try {
      await this.consensus.linearize(partition, timeoutMs);
    } catch {
      return last === undefined ? Number.POSITIVE_INFINITY : this.clock.monotonic() - last;
    }
    this.confirmedAt.set(partition, now);
    return 0;
  }

  /** Estimates how many milliseconds this node's replica lags behind the partition's leader. */
  lagMs(partition: PartitionId): number {
    return this.lag.lagMs(partition);
  }
}
