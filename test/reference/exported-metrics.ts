import { memoryReadings } from '../../src/limits/memory/memory-readings.js';
import { auditReadings } from '../../src/audit/audit-readings.js';
import { cutOffReadings, refusalReadings } from '../../src/http/open-front-door.js';
import { NodeShares } from '../../src/limits/node-shares.js';
import { systemClock } from '@metad/client';
import { Metrics } from '../../src/telemetry/metrics.js';
import { nodeReadings, requestReadings } from '../../src/node/node-readings.js';
import { raftReadings } from '../../src/node/raft-readings.js';
import { projectionReadings, stateReadings } from '../../src/node/state-readings.js';
import { watchReadings } from '../../src/watch/session/watch-readings.js';

export interface ExportedMetric {
  readonly name: string;
  readonly kind: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly labels: readonly string[];
}

/** Stands in for a dependency. Only the descriptions of metrics are read, never their values. */
const unread = (): never => {
  throw new Error('a description of metrics reads none of them');
};

/** Returns the metrics that metad defines, in the order of its modules, without starting a node. */
export function exportedMetrics(): ExportedMetric[] {
  const metrics = new Metrics({ node: '', cluster: '' });
  const node = {
    stats: unread,
    partitions: unread,
    status: unread,
    onLeaderChange: () => undefined,
  };
  metrics.expose(nodeReadings({ state: 'starting', version: '' } as never, '.', unread));
  metrics.expose(requestReadings(new Map(), unread));
  metrics.expose(raftReadings({ node, log: { stats: unread }, transport: { stats: unread } }));
  const part = {} as never;
  metrics.expose(memoryReadings(part));
  metrics.expose(stateReadings(part, part, part, part));
  metrics.expose(new NodeShares({ of: unread }, systemClock).readings);
  metrics.expose(watchReadings(unread, new Map()));
  metrics.expose(projectionReadings(unread));
  metrics.expose(auditReadings({} as never, {} as never));
  metrics.expose(refusalReadings(new Map()));
  metrics.expose(cutOffReadings({ counts: new Map() }));
  return metrics.registry
    .getMetricsAsArray()
    .map((metric) => metric as unknown as RegisteredMetric)
    .filter(({ name }) => name.startsWith('metad_'))
    .map(({ name, help, type: kind, labelNames: labels = [] }) => {
      return { name, help, kind: kind ?? 'histogram', labels };
    });
}

/** A metric in the registry. metad's own histograms report their type only when they are read. */
interface RegisteredMetric {
  readonly name: string;
  readonly help: string;
  readonly type?: 'counter' | 'gauge';
  readonly labelNames?: readonly string[];
}
