import { Module } from '@nestjs/common';
import { CommonModule } from '../common/common.module.js';
import { ComparisonModule } from '../consensus/comparison/comparison.module.js';
import { LogModule } from '../consensus/log/log.module.js';
import { ProposersModule } from '../consensus/proposers/proposers.module.js';
import { QuotasModule } from '../consensus/quotas/quotas.module.js';
import { RaftModule } from '../consensus/raft/raft.module.js';
import { ClusterStateModule } from '../consensus/state/cluster-state.module.js';
import { LimitsModule } from '../limits/limits.module.js';
import { ProjectionModule } from '../projection/projection.module.js';
import { NatsModule } from '../transport/nats/nats.module.js';
import { MetricsController } from './metrics.controller.js';
import { NodeMetrics } from './node-metrics.js';

/** Serves `/metrics`, and defines the metrics of the process, the Raft node and the projections. */
@Module({
  imports: [
    ClusterStateModule,
    CommonModule,
    ComparisonModule,
    LimitsModule,
    LogModule,
    NatsModule,
    ProjectionModule,
    ProposersModule,
    QuotasModule,
    RaftModule,
  ],
  controllers: [MetricsController],
  providers: [NodeMetrics],
})
export class MetricsModule {}
