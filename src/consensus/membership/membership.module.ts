import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { JoiningModule } from '../joining/joining.module.js';
import { PlacementModule } from '../placement/placement.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { MembershipReconciler } from './membership-reconciler.js';
import { SharedTablesGuard } from './shared-tables-guard.js';

/** Admits and removes members, and brings each Raft group in line with them. */
@Module({
  imports: [ClusterStateModule, CommonModule, ConsensusModule, JoiningModule, PlacementModule],
  providers: [MembershipReconciler, SharedTablesGuard],
  exports: [MembershipReconciler],
})
export class MembershipModule {}
