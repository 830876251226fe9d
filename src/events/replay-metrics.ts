import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

/** Defines the metric that counts log replays. `started` maps each type of reader to its count. */
export const replayMetrics = (started: ReadonlyMap<string, number>): MetricDefinitions => ({
  'metad_replays_total{reader}': [
    'Replays from a snapshot or from the start of the log, by the type of reader that needed entries which were no longer in memory.',
    () => started,
  ],
});
