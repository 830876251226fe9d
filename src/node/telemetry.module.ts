import { Global, Module } from '@nestjs/common';
import { NODE_CONFIGURATION_TOKEN } from '../common/tokens.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { QuotaCache } from '../consensus/quota-cache.js';
import { NamespaceLimiters, NAMESPACE_QUOTA_SOURCE_TOKEN } from '../limits/namespace-limiters.js';
import { NodeLoad } from '../limits/node-load.js';
import { ProjectionModule } from '../projection/projection.module.js';
import { DEFAULT_LABELS, MetricsRegistry } from '../telemetry/metrics-registry.js';
import { MetricsController } from './metrics.controller.js';
import { NodeMetrics } from './node-metrics.js';

/** Provides the metrics of this node and its per-namespace limits. */
@Global()
@Module({
  imports: [ConsensusModule, ProjectionModule],
  controllers: [MetricsController],
  providers: [
    MetricsRegistry,
    NodeMetrics,
    NodeLoad,
    NamespaceLimiters,
    { provide: DEFAULT_LABELS, useExisting: NODE_CONFIGURATION_TOKEN },
    { provide: NAMESPACE_QUOTA_SOURCE_TOKEN, useExisting: QuotaCache },
  ],
  exports: [MetricsRegistry, NodeLoad, NamespaceLimiters],
})
export class TelemetryModule {}
