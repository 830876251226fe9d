import { Injectable } from '@nestjs/common';
import type { PartitionId } from '@metad/foundation';
import type { RetentionEntryResult } from '@metad/state-machine';
import { ConsensusService } from '../../consensus/consensus.service.js';
import { proposalDroppedError } from '../../consensus/proposal-outcome.js';
import { RetentionProposer } from '../../consensus/retention/retention-proposer.js';
import { PartitionLeaderRouter } from '../partition-leader-router.js';
import type { ProposeBody } from './request-schemas.js';

const proposeMs = 5_000;

/** Commits `retain` and `erase` entries through the leaders of their partitions. */
@Injectable()
export class RetentionEntrySender {
  constructor(
    private readonly consensus: ConsensusService,
    private readonly proposer: RetentionProposer,
    private readonly leaders: PartitionLeaderRouter,
  ) {}

  /** Commits one entry in each partition. */
  sendAll(requests: readonly ProposeBody[]): Promise<Map<PartitionId, RetentionEntryResult>> {
    return this.leaders.runOnLeaders(['retention', 'propose', requests], proposeMs, (request) =>
      this.proposeAsLeader(request),
    );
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
      case 'erase': {
        const { type: _type, ...payload } = entry;
        return proposer.erase(partition, payload);
      }
    }
  }
}
