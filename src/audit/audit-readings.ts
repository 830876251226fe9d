import type { AuditFeed } from './audit-feed.js';
import type { AuditLog } from './audit-log.js';
import type { Readings } from '../telemetry/metrics.js';

/** How much is audited, and whether any of it was lost. */
export const auditReadings = (audit: AuditLog, feed: AuditFeed): Readings => ({
  'metad_audit_events_total{kind}': [
    'Administrative acts, refused commands and refused access seen by this node.',
    () => Object.entries(audit.counts),
  ],
  'metad_audit_dropped_events_total{kind}': [
    'Audited events lost because the store was away or too slow for them.',
    () => Object.entries(audit.drops),
  ],
  metad_audit_waiting_events: ['Audited events that are not stored yet.', () => audit.waiting],
  'metad_audit_feed_events_total{result}': [
    'Rows of the audit that were published, or skipped: those can be read from the node.',
    () => Object.entries(feed.counts),
  ],
});
