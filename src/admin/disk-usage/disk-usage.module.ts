import { Module, type OnModuleInit } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { RaftModule } from '../../consensus/raft/raft.module.js';
import { ClusterStateModule } from '../../consensus/state/cluster-state.module.js';
import { ProjectionModule } from '../../projection/projection.module.js';
import { MetricsRegistry } from '../../telemetry/metrics-registry.js';
import { DiskUsageMonitor } from './disk-usage-monitor.js';
import { retentionMetrics } from './retention-metrics.js';
import { RetentionMonitor } from './retention-monitor.js';

/** Observes disk use and retention, for the metrics and the dashboard. */
@Module({
  imports: [ClusterStateModule, CommonModule, ProjectionModule, RaftModule],
  providers: [DiskUsageMonitor, RetentionMonitor],
  exports: [DiskUsageMonitor, RetentionMonitor],
})
export class DiskUsageModule implements OnModuleInit {
  constructor(
    private readonly metrics: MetricsRegistry,
    private readonly disk: DiskUsageMonitor,
    private readonly retention: RetentionMonitor,
  ) {}

  onModuleInit(): void {
    this.metrics.expose(
      retentionMetrics(
        () => this.disk.usage(),
        () => this.retention.summary(),
      ),
    );
  }
}
