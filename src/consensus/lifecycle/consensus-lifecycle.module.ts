import { Module } from '@nestjs/common';
import { DiscoveryModule } from '@nestjs/core';
import { CommonModule } from '../../common/common.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { BackgroundTasks } from '../background-tasks.js';
import { ConsensusModule } from '../consensus.module.js';
import { EntriesModule } from '../entries/entries.module.js';
import { FeatureLevelModule } from '../feature-level/feature-level.module.js';
import { JoiningModule } from '../joining/joining.module.js';
import { KindsModule } from '../kinds/kinds.module.js';
import { RaftModule } from '../raft/raft.module.js';
import { RulesModule } from '../rules/rules.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { ConsensusLifecycle } from './consensus-lifecycle.js';
import { LocalReplicas } from './local-replicas.js';
import { StateMachineNotifier } from './state-machine-notifier.js';

/**
 * Starts and stops consensus: it joins the cluster, opens this node's replicas, passes on what they
 * apply, and runs the background tasks of all modules.
 */
@Module({
  imports: [
    ClusterStateModule,
    CommonModule,
    ConsensusModule,
    DiscoveryModule,
    EntriesModule,
    FeatureLevelModule,
    JoiningModule,
    KindsModule,
    NatsModule,
    RaftModule,
    RulesModule,
  ],
  providers: [ConsensusLifecycle, LocalReplicas, StateMachineNotifier, BackgroundTasks],
  exports: [ConsensusLifecycle, LocalReplicas],
})
export class ConsensusLifecycleModule {}
