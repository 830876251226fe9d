import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { LogModule } from '../log/log.module.js';
import { PlacementModule } from '../placement/placement.module.js';
import { RaftModule } from '../raft/raft.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { ClusterBootstrapper } from './cluster-bootstrapper.js';
import { LayoutWarner } from './configured-layout.js';
import { FeatureLevelRaiser } from './feature-level-raiser.js';
import { FoundingGuard } from './founding-guard.js';
import { LevelFloor } from './level-floor.js';
import { MembershipReconciler } from './membership-reconciler.js';
import { PeerHandshake } from './peer-handshake.js';
import { PlacementPlanner } from './placement-planner.js';
import { ReplicaMover } from './replica-mover.js';
import { SharedTablesGuard } from './shared-tables-guard.js';

/** Founds or joins the cluster, moves replicas between its members, and raises its feature level. */
@Module({
  imports: [
    ClusterStateModule,
    CommonModule,
    ConsensusModule,
    LogModule,
    NatsModule,
    PlacementModule,
    RaftModule,
  ],
  providers: [
    PeerHandshake,
    FoundingGuard,
    ClusterBootstrapper,
    LayoutWarner,
    MembershipReconciler,
    PlacementPlanner,
    ReplicaMover,
    SharedTablesGuard,
    FeatureLevelRaiser,
    LevelFloor,
  ],
  exports: [
    FeatureLevelRaiser,
    FoundingGuard,
    LevelFloor,
    MembershipReconciler,
    PeerHandshake,
    PlacementPlanner,
    ReplicaMover,
  ],
})
export class MembershipModule {}
