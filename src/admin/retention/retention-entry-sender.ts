import { Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import type { RetentionEntryResult } from '@metad/state-machine';
import { LeaderWaitQueue } from '../../command/leader-wait-queue.js';
import { ConsensusService } from '../../consensus/consensus.service.js';
import { PeerAdminClient } from '../../consensus/membership/peer-admin-client.js';
import { proposalDroppedError } from '../../consensus/proposal-outcome.js';
import { RetentionProposer } from '../../consensus/retention/retention-proposer.js';
import { mapInGroups } from '../map-in-groups.js';
import type { ProposeBody } from './request-schemas.js';

const proposeMs = 5_000;

/** Commits `retain` and `erase` entries through the leaders of their partitions. */
@Injectable()
export class RetentionEntrySender {
  constructor(
    private readonly consensus: ConsensusService,
    private readonly proposer: RetentionProposer,
    private readonly peers: PeerAdminClient,
    private readonly leaderWaitQueue: LeaderWaitQueue,
  ) {}

  /**
   * Commits one entry in each partition. If a partition fails, the others are still attempted, and
   * the error names the failed partitions.
   */
  async sendAll(requests: readonly ProposeBody[]): Promise<Map<PartitionId, RetentionEntryResult>> {
    const results = new Map<PartitionId, RetentionEntryResult>();
    const errors = new Map<PartitionId, MetadError>();
    await mapInGroups(requests, async (request) => {
      try {
        results.set(request.partition, await this.send(request));
      } catch (error) {
        if (!(error instanceof MetadError)) throw error;
        errors.set(request.partition, error);
      }
    });
    const [first] = errors.values();
    if (first === undefined) return results;
    const partitions = [...errors.keys()].sort((a, b) => a - b);
    const message =
      `the operation may have taken effect in part, and can be repeated safely; ` +
      `it is not confirmed in partition ${partitions.join(', ')}: ${first.code}, ${first.message}`;
    const code = first.code === 'STORAGE_FULL' ? first.code : 'OUTCOME_UNKNOWN';
    throw new MetadError(code, message, { partitions });
  }

  /** Proposes an entry on this node. Throws NOT_LEADER if another node leads the partition. */
  async proposeAsLeader({ partition, entry }: ProposeBody): Promise<RetentionEntryResult> {
    const { consensus, proposer } = this;
    if (!consensus.serves(partition)) {
      throw proposalDroppedError(partition, 'notLeader', consensus.leaderOf(partition));
    }
    switch (entry.type) {
      case 'policy':
        return proposer.applyPolicy(partition);
      case 'trim':
        return proposer.retain(partition, { through: entry.through });
      case 'erase':
        return proposer.erase(partition, { scope: entry.scope, now: entry.now });
    }
  }

  private send(request: ProposeBody): Promise<RetentionEntryResult> {
    return this.leaderWaitQueue.withRetries(() => {
      const leader = this.consensus.leaderOf(request.partition);
      if (leader === null || leader === this.consensus.node.self)
        return this.proposeAsLeader(request);
      return this.peers.ask<RetentionEntryResult>(
        leader,
        'retention',
        'propose',
        request,
        proposeMs,
      );
    });
  }
}
