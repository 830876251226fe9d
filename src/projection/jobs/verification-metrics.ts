import type { MetricDefinitions } from '../../telemetry/metrics-registry.js';
import type { VerificationStatus } from './verification-status.js';

/** Returns the metrics for the results of verifications. */
export function verificationMetrics(list: () => readonly VerificationStatus[]): MetricDefinitions {
  return {
    'metad_projection_verification_failed{projection}': [
      '1 if the last verification of the tables in use failed or a view is wrong, otherwise 0.',
      () =>
        list().map(
          ({ name, failure, viewDefects }) => [name, failure || viewDefects ? 1 : 0] as const,
        ),
    ],
    'metad_projection_verified_timestamp_seconds{projection}': [
      'Unix time of the last successful verification; 0 if there has been none.',
      () =>
        list().map(
          ({ name, verifiedAt }) =>
            [name, verifiedAt ? Date.parse(verifiedAt) / 1_000 : 0] as const,
        ),
    ],
  };
}
