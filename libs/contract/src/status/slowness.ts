import type { NodeMetricsReport } from '../node-report/index.js';

const CAUSES = {
  disk: 'a write to its disk took',
  eventLoop: 'its event loop was late by',
  network: 'a round trip to the other nodes took',
} as const;

/** Describes why a node passes work to its peers. Each text continues a sentence after its name. */
export function describeSlowness({
  slowness,
  withdrawal,
}: Pick<NodeMetricsReport, 'slowness' | 'withdrawal'>): string[] {
  const texts = withdrawal === null ? [] : [`has withdrawn from its database: ${withdrawal}`];
  if (slowness === null) return texts;
  const [own, peers] = [slowness.delayMs, slowness.peerDelayMs].map(Math.round);
  const delay = `${CAUSES[slowness.cause]} ${own} ms, while its peers' delay was ${peers} ms`;
  return [`is slow: ${delay}`, ...texts];
}
