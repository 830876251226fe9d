import { Injectable } from '@nestjs/common';
import { MetadError, type QueryReply } from '@metad/contract';
import { asPartitionId, type PartitionId } from '@metad/foundation';
import { readReply } from '@metad/wire';
import { CommandForwarder } from '../command/command-forwarder.js';
import { isNoLeaderError, LeaderWaitQueue } from '../command/leader-wait-queue.js';
import { ConsensusService } from '../consensus/consensus.service.js';
import type { QueryAnswer } from '@metad/reads';

interface QueryNames {
  readonly namespace: string;
  readonly query: string;
}

/**
 * Handles queries that need a partition's leader: retries them during a leader change, and forwards
 * lookups that this node cannot answer.
 */
@Injectable()
export class LeaderQueryRouter {
  constructor(
    private readonly leaderWaitQueue: LeaderWaitQueue,
    private readonly forwarder: CommandForwarder,
    private readonly consensus: ConsensusService,
  ) {}

  /**
   * Runs a query and retries it while the partition has no leader. If the local replica is not
   * running, a lookup by key is forwarded to the partition's leader instead of failing.
   */
  run(
    answer: () => Promise<QueryAnswer>,
    names: QueryNames,
    isLookUp: boolean,
    body: Uint8Array,
  ): Promise<QueryAnswer> {
    return this.leaderWaitQueue.withRetries(async () => {
      try {
        return await answer();
      } catch (error) {
        if (!isLookUp || !isNoLeaderError(error)) throw error;
        const partition = asPartitionId(Number(error.details['partition'] ?? 0));
        if (!this.isCutOff(partition)) throw error;
        const forwarded = await this.forwarder.forward(partition, 'query', { ...names }, body);
        const reply = forwarded instanceof MetadError ? forwarded : readReply(forwarded);
        if (reply instanceof MetadError) throw reply;
        return reply as unknown as QueryReply;
      }
    });
  }

  /**
   * Returns true if this node's replica of the partition is not running, regardless of which node
   * leads.
   */
  private isCutOff(partition: PartitionId): boolean {
    const state = this.consensus.node.status(partition)?.state;
    return state !== 'running' && state !== 'quiet';
  }
}
