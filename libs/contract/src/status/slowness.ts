import type { NodeMetricsReport } from '../node-report/index.js';

const CAUSES = {
  disk: 'a write to its disk took',
  eventLoop: 'its event loop was late by',
  network: 'a round trip to the other nodes took',
} as const;

/** Describes a slow node. The result continues a sentence that begins with the node's name. */
export function describeSlowness(slowness: NonNullable<NodeMetricsReport['slowness']>): string {
  const { cause, delayMs, peerDelayMs } = slowness;
  return `is slow: ${CAUSES[cause]} ${Math.round(delayMs)} ms, while its peers' delay was ${Math.round(peerDelayMs)} ms`;
}
