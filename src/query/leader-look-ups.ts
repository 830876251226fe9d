import { Injectable } from '@nestjs/common';
import { readReply } from '@metad/client';
import { MetadError, type QueryReply } from '@metad/contract';
import { partitionId, type PartitionId } from '@metad/foundation';
import { CommandForwarder } from '../command/command-forwarder.js';
import { isLeaderless, LeaderSearches } from '../command/leader-search.js';
import { Consensus } from '../consensus/consensus.js';

interface QueryNames {
  readonly namespace: string;
  readonly query: string;
}

/** Queries at any node that need a leader to say how far they must read. */
@Injectable()
export class LeaderLookUps {
  constructor(
    private readonly searches: LeaderSearches,
    private readonly forwarder: CommandForwarder,
    private readonly consensus: Consensus,
  ) {}

  /**
   * Repeats `answer` through a change of leader. What cannot be confirmed here at all is answered
   * by the leader: a replica that has stopped must not refuse what the others know.
   */
  through(
    answer: () => Promise<QueryReply>,
    names: QueryNames,
    isLookUp: boolean,
    body: Uint8Array,
  ): Promise<QueryReply> {
    return this.searches.through(async () => {
      try {
        return await answer();
      } catch (error) {
        if (!isLookUp || !isLeaderless(error)) throw error;
        const partition = partitionId(Number(error.details['partition'] ?? 0));
        if (!this.isCutOff(partition)) throw error;
        const told = await this.forwarder.forward(partition, 'query', { ...names }, body);
        const reply = told instanceof MetadError ? told : readReply(told);
        if (reply instanceof MetadError) throw reply;
        return reply as unknown as QueryReply;
      }
    });
  }

  /** Returns true if this node's replica takes no part in the partition, whoever leads it. */
  private isCutOff(partition: PartitionId): boolean {
    const state = this.consensus.node.status(partition)?.state;
    return state !== 'running' && state !== 'quiet';
  }
}
