import { expect, it } from '@jest/globals';
import { Registry, type Gauge } from 'prom-client';
import { registerDefaultMetrics } from './default-metrics.js';

it('reports the lag of the event loop without the sampling interval', async () => {
  const registry = new Registry();
  registerDefaultMetrics(registry);
  const name = 'nodejs_eventloop_lag_p99_seconds';
  (registry.getSingleMetric(name) as Gauge).set(0.25);
  const [, seconds] = /^\w+ (\S+)$/m.exec(await registry.getSingleMetricAsString(name)) ?? [];
  expect(Number(seconds)).toBeCloseTo(0.05);
});
