import { Module } from '@nestjs/common';
import { MemoryMonitor } from '../../limits/memory/memory-monitor.js';
import { ProjectionModule } from '../../projection/projection.module.js';
import { HealthChecks } from './health-checks.js';
import { HealthController } from './health.controller.js';
import { NodeHealth } from './node-health.js';

/** Provides the liveness, readiness and startup probes. */
@Module({
  imports: [ProjectionModule],
  controllers: [HealthController],
  providers: [HealthChecks, NodeHealth, MemoryMonitor],
})
export class HealthModule {}
