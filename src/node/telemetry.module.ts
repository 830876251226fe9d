import { Global, Module } from '@nestjs/common';
import { CONFIGURATION } from '../common/tokens.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { Quotas } from '../consensus/quotas.js';
import { NamespaceLimiters, QUOTA_SOURCE } from '../limits/namespace-limiters.js';
import { ProjectionModule } from '../projection/projection.module.js';
import { DEFAULT_LABELS, Metrics } from '../telemetry/metrics.js';
import { MetricsController } from './metrics.controller.js';
import { NodeMetrics } from './node-metrics.js';

/** Provides the metrics of this node and its per-namespace limits. */
@Global()
@Module({
  imports: [ConsensusModule, ProjectionModule],
  controllers: [MetricsController],
  providers: [
    Metrics,
    NodeMetrics,
    NamespaceLimiters,
    { provide: DEFAULT_LABELS, useExisting: CONFIGURATION },
    { provide: QUOTA_SOURCE, useExisting: Quotas },
  ],
  exports: [Metrics, NamespaceLimiters],
})
export class TelemetryModule {}
