import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { LogModule } from '../log/log.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { TransactionsModule } from '../transactions/transactions.module.js';
import { HorizonSearch } from './horizon-search.js';
import { RetentionProposer } from './retention-proposer.js';

/** Moves the horizon at which each partition's history ends. */
@Module({
  imports: [ClusterStateModule, CommonModule, ConsensusModule, LogModule, TransactionsModule],
  providers: [RetentionProposer, HorizonSearch],
  exports: [HorizonSearch, RetentionProposer],
})
export class RetentionModule {}
