import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { ClockSkewMonitor } from './clock-skew-monitor.js';
import { ReplicaDivergenceDetector } from './replica-divergence-detector.js';

/** Compares this node's clock and state machines with those of its peers. */
@Module({
  imports: [ClusterStateModule, CommonModule, ConsensusModule, NatsModule],
  providers: [ClockSkewMonitor, ReplicaDivergenceDetector],
  exports: [ClockSkewMonitor, ReplicaDivergenceDetector],
})
export class ComparisonModule {}
