import { Injectable } from '@nestjs/common';
import type { NodeName, PartitionId } from '@metad/foundation';
import { ConsensusService } from '../consensus/consensus.service.js';
import { LeaderWaitQueue } from './leader-wait-queue.js';

/** One attempt of an operation that only the leader of a partition can perform. */
export interface LeaderAttempt<Reply> {
  readonly partition: PartitionId;
  /**
   * Performs the operation on this node. It is also called while no leader is known, and must then
   * throw NOT_LEADER or NO_LEADER.
   */
  runLocally(): Promise<Reply>;
  /**
   * Sends the operation to another node, which must not forward it. If the operation is not
   * idempotent, a lost reply must not be reported as NO_LEADER, because that error is retried.
   */
  sendTo(leader: NodeName): Promise<Reply>;
}

/** Runs an operation on the leader of a partition, whichever node received the request. */
@Injectable()
export class LeaderRouter {
  constructor(
    private readonly consensus: ConsensusService,
    private readonly leaderWaitQueue: LeaderWaitQueue,
  ) {}

  /**
   * Runs the operation on this node, unless another node is known to lead the partition, and retries
   * as `LeaderWaitQueue.withRetries` does. `prepare` is called for each attempt, because the
   * partition and the request may change while the operation waits for a leader.
   */
  run<Reply>(prepare: () => LeaderAttempt<Reply>): Promise<Reply> {
    const { consensus } = this;
    return this.leaderWaitQueue.withRetries(() => {
      const attempt = prepare();
      const leader = consensus.leaderOf(attempt.partition);
      const isLocal = leader === null || leader === consensus.node.self;
      return isLocal ? attempt.runLocally() : attempt.sendTo(leader);
    });
  }
}
