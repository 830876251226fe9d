import { collectDefaultMetrics, type Gauge, type Registry } from 'prom-client';

/** Interval of the event loop sampler. The default of 10 ms would keep waking an idle node. */
const sampleIntervalMs = 200;

const LAG_STATISTICS = ['min', 'max', 'mean', 'p50', 'p90', 'p99'];

/**
 * Registers the standard `process_*` and `nodejs_*` metrics.
 *
 * Node.js reports the time between two samples of the event loop, which includes the sampling
 * interval. The interval is subtracted, so that a healthy node reports a lag near zero.
 */
export function registerDefaultMetrics(registry: Registry): void {
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: sampleIntervalMs });
  for (const statistic of LAG_STATISTICS) {
    const gauge = registry.getSingleMetric(`nodejs_eventloop_lag_${statistic}_seconds`) as Gauge;
    const read = gauge.get.bind(gauge);
    gauge.get = async () => {
      const metric = await read();
      const values = metric.values.map((sample) => ({
        ...sample,
        value: Math.max(0, sample.value - sampleIntervalMs / 1_000),
      }));
      return { ...metric, values };
    };
  }
}
