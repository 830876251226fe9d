import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

/** Defines the metrics for the number of open watches and for watch resets by reason. */
export const watchMetrics = (
  open: () => number,
  resets: ReadonlyMap<string, number>,
): MetricDefinitions => ({
  metad_watches: ['Watches open on this node.', open],
  'metad_watch_resets_total{reason}': [
    'Watches that this node has reset, by the reason sent to the consumer.',
    () => resets,
  ],
});
