import { statfsSync } from 'node:fs';
import type { EndpointStatistics } from '../transport/nats/endpoint-statistics.js';
import type { NodeFacts, NodeState } from '../common/node-facts.js';
import type { Readings } from '../telemetry/metrics.js';

const STATES: readonly NodeState[] = ['starting', 'serving', 'draining', 'drained', 'stopping'];

/** What this process is, how it stands, and the disk it lives on. */
export const nodeReadings = (
  facts: NodeFacts,
  dataDir: string,
  isConnected: () => boolean,
): Readings => ({
  'metad_build_info{version}': [
    'Always 1; the version is in the label.',
    () => [[facts.version, 1]],
  ],
  'metad_node_state{state}': [
    '1 for the state that the node is in, 0 for the others.',
    () => STATES.map((state) => [state, facts.state === state ? 1 : 0] as const),
  ],
  metad_broker_connected: ['1 while NATS is connected.', () => (isConnected() ? 1 : 0)],
  metad_disk_available_bytes: [
    'Room left on the disk of the data directory.',
    () => disk(dataDir).available,
  ],
  metad_disk_size_bytes: ['Size of the disk of the data directory.', () => disk(dataDir).size],
});

/** Requests over NATS by kind, counted by the strategy. */
export function requestReadings(
  statistics: ReadonlyMap<string, EndpointStatistics>,
  unanswerable: () => number,
): Readings {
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
      'Requests over NATS taken and not yet answered, by kind.',
      of((one) => one.inFlight),
    ],
    metad_unanswerable_requests_total: [
      'Requests ignored: they want their answer where it may not go.',
      unanswerable,
    ],
  };
}

/** NaN when the directory is not there yet. */
function disk(path: string): { available: number; size: number } {
  try {
    const { bavail, blocks, bsize } = statfsSync(path);
    return { available: bavail * bsize, size: blocks * bsize };
  } catch {
    return { available: NaN, size: NaN };
  }
}
