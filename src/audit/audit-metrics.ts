import type { AuditFeed } from './audit-feed.js';
import type { AuditLog } from './audit-log.js';
import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

/** Defines the metrics for audit events that were recorded, dropped, queued and published. */
export const auditMetrics = (audit: AuditLog, feed: AuditFeed): MetricDefinitions => ({
  'metad_audit_events_total{kind}': [
    'Admin operations, rejected commands and rejected HTTP requests audited by this node.',
    () => Object.entries(audit.counts),
  ],
  'metad_audit_dropped_events_total{kind}': [
    'Audit events dropped because the audit store was unreachable or too slow.',
    () => Object.entries(audit.drops),
  ],
  metad_audit_waiting_events: ['Audit events queued and not yet stored.', () => audit.waiting],
  'metad_audit_feed_events_total{result}': [
    'Audit events that were published to NATS, or skipped because the broker was slow or unreachable. Skipped events are still in the audit log.',
    () => Object.entries(feed.counts),
  ],
});
