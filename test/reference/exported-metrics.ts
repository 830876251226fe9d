import { systemClock } from '@metad/wire';
import { memoryMetrics } from '../../src/limits/memory/memory-metrics.js';
import { verificationMetrics } from '../../src/projection/jobs/verification-metrics.js';
import { retentionMetrics } from '../../src/admin/disk-usage/retention-metrics.js';
import { backupVerificationMetrics } from '../../src/admin/health/backup-verification-store.js';
import { certificateMetrics } from '../../src/admin/health/certificate-monitor.js';
import { sampleSecretMetrics } from '../../src/admin/health/sample-secret-monitor.js';
import { sealedValueMetrics } from '../../src/admin/health/sealed-value-monitor.js';
import { eventDeliveryMetrics } from '../../src/application/event-delivery-metrics.js';
import { auditMetrics } from '../../src/audit/audit-metrics.js';
import { bucketMetrics } from '../../src/bucket/bucket-metrics.js';
import {
  droppedConnectionMetrics,
  rejectedRequestMetrics,
} from '../../src/http/install-http-authenticator.js';
import { historyMetrics } from '../../src/consensus/log/history-metrics.js';
import { TransactionMetrics } from '../../src/consensus/transactions/transaction-metrics.js';
import { waitMetrics } from '../../src/dashboard/node/wait-monitor.js';
import { dueMetrics } from '../../src/due/due-metrics.js';
import { replayMetrics } from '../../src/events/replay-metrics.js';
import { NamespaceLimiters } from '../../src/limits/namespace-limiters.js';
import { NodeLoad } from '../../src/limits/node-load.js';
import { MetricsRegistry } from '../../src/telemetry/metrics-registry.js';
import { memberMetrics } from '../../src/node/member-metrics.js';
import { placementMetrics } from '../../src/node/placement-metrics.js';
import {
  processMetrics,
  queueGroupMetrics,
  requestMetrics,
} from '../../src/node/process-metrics.js';
import { raftMetrics } from '../../src/node/raft-metrics.js';
import { slownessMetrics } from '../../src/node/slowness-metrics.js';
import { projectionMetrics, stateMachineMetrics } from '../../src/node/state-metrics.js';
import { listIndexMetrics } from '../../src/query/local/list-index-metrics.js';
import { readModelMetrics } from '../../src/watch/readers/read-model-metrics.provider.js';
import { readerMetrics } from '../../src/watch/readers/reader-metrics.provider.js';
import { watchMetrics } from '../../src/watch/watch-metrics.js';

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
  const metrics = new MetricsRegistry({ node: '', cluster: '' });
  const node = {
    stats: unread,
    partitions: unread,
    status: unread,
    onLeaderChange: () => undefined,
  };
  metrics.expose(processMetrics({ state: 'starting', version: '' } as never, '.', unread));
  metrics.expose(requestMetrics(new Map(), unread));
  metrics.expose(raftMetrics({ node, log: { stats: unread }, transport: { stats: unread } }));
  metrics.expose(slownessMetrics(node, unread));
  metrics.expose(queueGroupMetrics(unread));
  const part = {} as never;
  new TransactionMetrics(metrics, part, part, systemClock).onModuleInit();
  metrics.expose(memberMetrics(part, part, unread));
  metrics.expose(placementMetrics(part, part, part));
  metrics.expose(historyMetrics(unread, unread));
  metrics.expose(retentionMetrics(unread, unread));
  metrics.expose(memoryMetrics(part));
  metrics.expose(listIndexMetrics(unread, unread));
  metrics.expose(stateMachineMetrics(part, part, part, part, null));
  metrics.expose(backupVerificationMetrics(unread));
  metrics.expose(certificateMetrics(unread));
  metrics.expose(sealedValueMetrics(unread));
  metrics.expose(sampleSecretMetrics(unread));
  metrics.expose(
    new NamespaceLimiters({ of: unread }, systemClock, new NodeLoad(systemClock)).metrics,
  );
  metrics.expose(watchMetrics(unread, new Map()));
  metrics.expose(readerMetrics(unread));
  metrics.expose(readModelMetrics(unread));
  metrics.expose(bucketMetrics(unread));
  metrics.expose(waitMetrics(unread));
  metrics.expose(dueMetrics(unread));
  metrics.expose(replayMetrics(new Map()));
  metrics.expose(projectionMetrics(unread));
  metrics.expose(eventDeliveryMetrics(part));
  metrics.expose(auditMetrics({} as never, {} as never));
  metrics.expose(verificationMetrics(unread));
  metrics.expose(rejectedRequestMetrics(new Map()));
  metrics.expose(droppedConnectionMetrics({ counts: new Map() }));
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
