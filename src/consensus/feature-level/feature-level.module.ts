import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { FeatureLevelRaiser } from './feature-level-raiser.js';
import { LevelFloor } from './level-floor.js';

/** Raises the cluster's feature level. */
@Module({
  imports: [ClusterStateModule, CommonModule, ConsensusModule, NatsModule],
  providers: [FeatureLevelRaiser, LevelFloor],
  exports: [FeatureLevelRaiser, LevelFloor],
})
export class FeatureLevelModule {}
