import { Module } from '@nestjs/common';
import { CommandModule } from '../command/command.module.js';
import { CommonModule } from '../common/common.module.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { InternalWritesModule } from '../consensus/internal-writes/internal-writes.module.js';
import { KindsModule } from '../consensus/kinds/kinds.module.js';
import { ClusterStateModule } from '../consensus/state/cluster-state.module.js';
import { MetricsRegistry } from '../telemetry/metrics-registry.js';
import { NatsModule } from '../transport/nats/nats.module.js';
import { dueMetrics } from './due-metrics.js';
import { DueRunner } from './due-runner.js';

/** Sends the declared commands that have `at` when their times have come. */
@Module({
  imports: [
    ClusterStateModule,
    CommandModule,
    CommonModule,
    ConsensusModule,
    InternalWritesModule,
    KindsModule,
    NatsModule,
  ],
  providers: [DueRunner],
  exports: [DueRunner],
})
export class DueModule {
  constructor(metrics: MetricsRegistry, runner: DueRunner) {
    metrics.expose(dueMetrics(() => runner.report()));
  }
}
