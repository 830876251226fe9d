import type { MetricDefinitions } from '../../telemetry/metrics-registry.js';

export const listIndexMetrics = (pages: () => number, bytes: () => number): MetricDefinitions => ({
  metad_list_index_pages_total: ['Pages of lists that this node answered from its memory.', pages],
  metad_list_index_bytes: [
    'Estimated memory use of the indexes that answer lists without PostgreSQL.',
    bytes,
  ],
});
