import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { InternalWritesModule } from '../internal-writes/internal-writes.module.js';
import { KindsModule } from '../kinds/kinds.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { KindChangeCoordinator } from './kind-change-coordinator.js';
import { KindChangeJobRunner } from './kind-change-job-runner.js';

/** Completes the changes of kinds that must first check or rewrite the stored records. */
@Module({
  imports: [
    ClusterStateModule,
    CommonModule,
    ConsensusModule,
    InternalWritesModule,
    KindsModule,
    NatsModule,
  ],
  providers: [KindChangeCoordinator, KindChangeJobRunner],
  exports: [KindChangeCoordinator, KindChangeJobRunner],
})
export class KindChangesModule {}
