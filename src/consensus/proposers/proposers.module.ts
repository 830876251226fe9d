import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { TransactionsModule } from '../transactions/transactions.module.js';
import { LeaseExpiryProposer } from './lease-expiry-proposer.js';
import { PauseProposer } from './pause-proposer.js';

/** Proposes the entries that expire leases and that pause or resume a partition's writes. */
@Module({
  imports: [ClusterStateModule, CommonModule, ConsensusModule, TransactionsModule],
  providers: [LeaseExpiryProposer, PauseProposer],
  exports: [LeaseExpiryProposer, PauseProposer],
})
export class ProposersModule {}
