import type { HandlerCaller } from '../events/handler-caller.js';
import type { LostEventCounter } from '../events/lost-event-counter.js';
import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

export const eventDeliveryMetrics = (
  caller: HandlerCaller,
  counter: LostEventCounter,
): MetricDefinitions => ({
  'metad_handler_failures_total{handler,reason}': [
    "Calls of the application's event handlers and of its sagas' commands that have failed (`error`) or have taken over 30 seconds (`timeout`).",
    () =>
      [...caller.failureCounts].flatMap(([handler, counts]) =>
        Object.entries(counts).map(([reason, count]) => [handler, reason, count] as const),
      ),
  ],
  'metad_handler_skipped_entries_total{reason}': [
    "Log entries that delivery to the application's event handlers skipped, by `trimmed` or `no_cursor`.",
    () => Object.entries(counter.skippedEntries),
  ],
});
