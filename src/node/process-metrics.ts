import { statfsSync } from 'node:fs';
import type { EndpointStatistics } from '../transport/nats/endpoint-statistics.js';
import type { LocalNodeInfo, NodeLifecycleState } from '../common/local-node-info.js';
import { droppedLogLines } from '../common/logger.js';
import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

const STATES: readonly NodeLifecycleState[] = [
  'starting',
  'serving',
  'draining',
  'drained',
  'stopping',
];

/** Returns the metrics for the node's version, state, broker connection, disk space and log output. */
export const processMetrics = (
  nodeInfo: LocalNodeInfo,
  dataDir: string,
  isConnected: () => boolean,
): MetricDefinitions => ({
  'metad_build_info{version}': [
    'Always 1. The `version` label holds the metad release that this node runs.',
    () => [[nodeInfo.version, 1]],
  ],
  'metad_node_state{state}': [
    '1 for the state that the node is in, 0 for the others.',
    () => STATES.map((state) => [state, nodeInfo.state === state ? 1 : 0] as const),
  ],
  metad_broker_connected: ['1 while NATS is connected.', () => (isConnected() ? 1 : 0)],
  metad_disk_available_bytes: [
    'Free space on the disk that holds the data directory.',
    () => disk(dataDir).available,
  ],
  metad_disk_size_bytes: ['Size of the disk of the data directory.', () => disk(dataDir).size],
  metad_log_lines_dropped_total: [
    'Log lines that were dropped because standard output did not accept them.',
    droppedLogLines,
  ],
});

/** Returns the metrics for NATS requests by type, as counted by `NatsServerStrategy`. */
export function requestMetrics(
  statistics: ReadonlyMap<string, EndpointStatistics>,
  unanswerable: () => number,
): MetricDefinitions {
  const of = (value: (one: EndpointStatistics) => number) => () =>
    [...statistics].map(([kind, one]) => [kind, value(one)] as const);
  return {
    'metad_requests_total{kind}': [
      'Requests over NATS that were answered, by kind.',
      of((one) => one.requests),
    ],
    'metad_request_errors_total{kind}': [
      'Requests over NATS that were answered with an error, by kind.',
      of((one) => one.errors),
    ],
    'metad_requests_in_flight{kind}': [
      'Requests over NATS that were received and not yet answered, by kind.',
      of((one) => one.inFlight),
    ],
    metad_unanswerable_requests_total: [
      'Requests ignored because their reply subject is not an allowed inbox.',
      unanswerable,
    ],
  };
}

export const queueGroupMetrics = (group: () => number): MetricDefinitions => ({
  metad_queue_group: [
    "The number of the node's queue group. It rises each time that a silent node is left behind.",
    group,
  ],
});

/**
 * Returns the free and total bytes of the disk that holds `path`, or NaN if the path does not exist
 * yet.
 */
function disk(path: string): { available: number; size: number } {
  try {
    const { bavail, blocks, bsize } = statfsSync(path);
    return { available: bavail * bsize, size: blocks * bsize };
  } catch {
    return { available: NaN, size: NaN };
  }
}
