import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { ComparisonModule } from '../../consensus/comparison/comparison.module.js';
import { ConsensusModule } from '../../consensus/consensus.module.js';
import { ConsensusLifecycleModule } from '../../consensus/lifecycle/consensus-lifecycle.module.js';
import { ClusterStateModule } from '../../consensus/state/cluster-state.module.js';
import { LimitsModule } from '../../limits/limits.module.js';
import { ProjectionModule } from '../../projection/projection.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { LifecycleModule } from '../lifecycle.module.js';
import { HealthChecks } from './health-checks.js';
import { HealthController } from './health.controller.js';
import { NodeHealth } from './node-health.js';

/** Provides the liveness, readiness and startup probes. */
@Module({
  imports: [
    ClusterStateModule,
    CommonModule,
    ComparisonModule,
    ConsensusLifecycleModule,
    ConsensusModule,
    LifecycleModule,
    LimitsModule,
    NatsModule,
    ProjectionModule,
  ],
  controllers: [HealthController],
  providers: [HealthChecks, NodeHealth],
})
export class HealthModule {}
