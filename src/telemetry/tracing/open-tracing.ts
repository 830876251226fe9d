import type { SpanExporter } from '@opentelemetry/sdk-trace-base';
import type { TracingSettings } from '@metad/settings/configuration.js';
import { CommandTracer } from './command-tracer.js';

interface TracedNode {
  readonly node: string;
  readonly cluster: string;
  readonly version: string;
}

/**
 * Loads OpenTelemetry and starts tracing. The imports are dynamic, so that a node without tracing
 * never loads it. `exporter` is for tests.
 */
export async function startOpenTelemetryTracing(
  { endpoint, ratio }: TracingSettings,
  { node, cluster, version }: TracedNode,
  exporter?: SpanExporter,
): Promise<CommandTracer> {
  const { ROOT_CONTEXT, SpanStatusCode, trace } = await import('@opentelemetry/api');
  const { BasicTracerProvider, BatchSpanProcessor } = await import('@opentelemetry/sdk-trace-base');
  const { OTLPTraceExporter } = await import('@opentelemetry/exporter-trace-otlp-http');
  const { resourceFromAttributes } = await import('@opentelemetry/resources');
  const url = `${endpoint.replace(/\/+$/, '')}/v1/traces`;
  const provider = new BasicTracerProvider({
    resource: resourceFromAttributes({
      'service.name': 'metad',
      'service.namespace': cluster,
      'service.instance.id': node,
      'service.version': version,
    }),
    // The span queue is bounded, so an unreachable receiver causes dropped spans and not memory
    // growth.
    spanProcessors: [new BatchSpanProcessor(exporter ?? new OTLPTraceExporter({ url }))],
  });
  const tracer = provider.getTracer('metad', version);
  return new CommandTracer(
    (name, parent, endTime, { failure = null, startTime, ...options }) => {
      const context = parent === null ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, parent);
      const times = { startTime: performance.timeOrigin + startTime };
      const span = tracer.startSpan(name, { ...options, ...times }, context);
      if (failure !== null) span.setStatus({ code: SpanStatusCode.ERROR, message: failure });
      span.end(performance.timeOrigin + endTime);
      return span.spanContext();
    },
    ratio,
    () => provider.shutdown(),
  );
}
