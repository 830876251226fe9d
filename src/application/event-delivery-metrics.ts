import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

export const eventDeliveryMetrics = (
  skipped: Readonly<Record<string, number>>,
): MetricDefinitions => ({
  'metad_handler_skipped_entries_total{reason}': [
    "Log entries that delivery to the application's event handlers skipped, by `trimmed` or `no_cursor`.",
    () => Object.entries(skipped),
  ],
});
