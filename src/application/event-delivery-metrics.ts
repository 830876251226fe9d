import type { LostEventCounter } from '../events/lost-event-counter.js';
import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

export const eventDeliveryMetrics = (counter: LostEventCounter): MetricDefinitions => ({
  'metad_handler_lost_events_total{handler,reason}': [
    "Events that one of the application's event handlers failed on and does not receive again, by `error` or `timeout`.",
    () =>
      [...counter.failedEvents].flatMap(([handler, counts]) =>
        Object.entries(counts).map(([reason, count]) => [handler, reason, count] as const),
      ),
  ],
  'metad_handler_skipped_entries_total{reason}': [
    "Log entries that delivery to the application's event handlers skipped, by `trimmed` or `no_cursor`.",
    () => Object.entries(counter.skippedEntries),
  ],
});
