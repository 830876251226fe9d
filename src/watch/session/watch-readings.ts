import type { Readings } from '../../telemetry/metrics.js';

/** Open watches, and why others were ended. */
export const watchReadings = (
  open: () => number,
  resets: ReadonlyMap<string, number>,
): Readings => ({
  metad_watches: ['Watches open on this node.', open],
  'metad_watch_resets_total{reason}': [
    'Watches ended by this node, by the reason that their consumers were told.',
    () => resets,
  ],
});
