import { Global, Module, type DynamicModule } from '@nestjs/common';
import { NODE_CONFIGURATION_TOKEN, TRACING_TOKEN } from '../../common/tokens.js';
import { DEFAULT_LABELS, MetricsRegistry } from '../../telemetry/metrics-registry.js';
import type { CommandTracer } from '../../telemetry/tracing/command-tracer.js';

/** Provides the registry of metrics, and the tracer, which is null if tracing is off. */
@Global()
@Module({})
export class TelemetryModule {
  static forRoot(tracer: CommandTracer | null): DynamicModule {
    return {
      module: TelemetryModule,
      providers: [
        MetricsRegistry,
        { provide: DEFAULT_LABELS, useExisting: NODE_CONFIGURATION_TOKEN },
        { provide: TRACING_TOKEN, useValue: tracer },
      ],
      exports: [MetricsRegistry, TRACING_TOKEN],
    };
  }
}
