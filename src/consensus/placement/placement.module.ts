import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { JoiningModule } from '../joining/joining.module.js';
import { LogModule } from '../log/log.module.js';
import { ReplicasModule } from '../replicas/replicas.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { PlacementPlanner } from './placement-planner.js';
import { ReplicaMover } from './replica-mover.js';

/** Plans which members hold each partition's replicas, and carries out the moves. */
@Module({
  imports: [
    ClusterStateModule,
    CommonModule,
    ConsensusModule,
    JoiningModule,
    LogModule,
    ReplicasModule,
  ],
  providers: [PlacementPlanner, ReplicaMover],
  exports: [PlacementPlanner, ReplicaMover],
})
export class PlacementModule {}
