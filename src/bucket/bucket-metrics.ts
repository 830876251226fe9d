import type { MetricDefinitions } from '../telemetry/metrics-registry.js';
import type { BucketWriter } from './bucket-writer.js';

/** Defines the metrics of the buckets. Only the node that writes them has samples. */
export const bucketMetrics = (writers: () => readonly BucketWriter[]): MetricDefinitions => ({
  'metad_bucket_confirmed_age_seconds{bucket}': [
    'Time since the bucket was last found to have every acknowledged write.',
    () => writers().map((one) => [one.declaration.name, one.report().unconfirmedMs / 1_000]),
  ],
  'metad_bucket_keys{bucket}': [
    'Keys that have a value in the bucket.',
    () =>
      writers().flatMap((one) => {
        const { keys } = one.report();
        return keys === null ? [] : [[one.declaration.name, keys] as const];
      }),
  ],
  'metad_bucket_passes_total{bucket,reason}': [
    'Times that the writer has begun to read and repair the whole bucket, by cause.',
    () =>
      writers().flatMap(({ declaration, passes }) =>
        Array.from(passes, ([reason, count]) => [declaration.name, reason, count] as const),
      ),
  ],
});
