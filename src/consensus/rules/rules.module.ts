import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { RaftModule } from '../raft/raft.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { DecisionJournal } from './decision-journal.js';
import { RulesAgreement } from './rules-agreement.js';
import { RulesChangeGuard } from './rules-change-guard.js';

/** Ensures that all nodes decide with the same TypeScript rules. */
@Module({
  imports: [ClusterStateModule, CommonModule, ConsensusModule, NatsModule, RaftModule],
  providers: [RulesAgreement, RulesChangeGuard, DecisionJournal],
  exports: [DecisionJournal, RulesAgreement, RulesChangeGuard],
})
export class RulesModule {}
