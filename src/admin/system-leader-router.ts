import { Injectable } from '@nestjs/common';
import { SYSTEM_PARTITION } from '@metad/contract';
import { LeaderRouter } from '../command/leader-router.js';
import { LeaderWaitQueue } from '../command/leader-wait-queue.js';
import { ConsensusService } from '../consensus/consensus.service.js';
import { PeerAdminClient } from '../transport/nats/peer-admin-client.js';
import { proposalDroppedError } from '../consensus/proposal-outcome.js';

/**
 * Time limit for this node to catch up with the system partition's log before it handles an admin
 * request.
 */
const catchUpMs = 2_000;

/**
 * Runs cluster-wide operations on the leader of partition 0, whichever node received the request.
 */
@Injectable()
export class SystemLeaderRouter {
  constructor(
    private readonly consensus: ConsensusService,
    private readonly peers: PeerAdminClient,
    private readonly leaderWaitQueue: LeaderWaitQueue,
    private readonly leaderRouter: LeaderRouter,
  ) {}

  /**
   * Waits until this node has applied every change of partition 0 that was acknowledged before the
   * call, so that it does not validate a request against stale state. Throws NO_LEADER or
   * POSITION_NOT_REACHED.
   */
  async caughtUp(): Promise<void> {
    await this.leaderWaitQueue.withRetries(() =>
      this.consensus.linearize(SYSTEM_PARTITION, catchUpMs),
    );
  }

  /** Runs `act` if this node leads partition 0, and throws NOT_LEADER otherwise. */
  async runIfLeader<Reply>(act: () => Promise<Reply>): Promise<Reply> {
    const { consensus } = this;
    if (consensus.serves(SYSTEM_PARTITION)) return act();
    throw proposalDroppedError(SYSTEM_PARTITION, 'notLeader', consensus.leaderOf(SYSTEM_PARTITION));
  }

  /**
   * Runs `act` if this node leads partition 0, and otherwise sends the operation `noun.verb` to the
   * leader. The request may be retried, so the operation must be idempotent.
   */
  runOnLeader<Reply>(
    [noun, verb, body]: readonly [noun: string, verb: string, body: object],
    timeoutMs: number,
    act: () => Promise<Reply>,
  ): Promise<Reply> {
    return this.leaderRouter.run(() => ({
      partition: SYSTEM_PARTITION,
      runLocally: () => this.runIfLeader(act),
      sendTo: (leader) => this.peers.ask<Reply>(leader, noun, verb, body, timeoutMs),
    }));
  }
}
