import { Inject, Injectable } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import type { NatsSubjectBuilders } from '@metad/contract';
import { NATS_CONNECTION, NODE_NAME, NATS_SUBJECTS_TOKEN } from '../common/tokens.js';
import { NatsConnectionMonitor } from '../transport/nats/nats-connection-monitor.js';
import { formatAuditEvent, type StoredAuditEvent } from '@metad/diagnosis/audit/audit-event.js';

/**
 * Publishes each stored audit row to NATS as JSON. Only one batch is in flight, so a slow broker
 * cannot cause a backlog in memory. Rows that are stored while a batch is in flight, or while the
 * broker is unreachable, are counted but not published. A subscriber sees the gap in the sequence
 * numbers (`place`) and can fetch those rows from the node. An `audit.gap` row that a listing appends is
 * not published either.
 */
@Injectable()
export class AuditFeed {
  private isSending = false;
  private counted = { sent: 0, skipped: 0 };

  constructor(
    @Inject(NODE_NAME) private readonly node: string,
    @Inject(NATS_CONNECTION) private readonly connection: Pick<NatsConnection, 'publish' | 'flush'>,
    @Inject(NatsConnectionMonitor) private readonly nats: Pick<NatsConnectionMonitor, 'connected'>,
    @Inject(NATS_SUBJECTS_TOKEN) private readonly subjects: NatsSubjectBuilders,
  ) {}

  get counts(): Readonly<Record<'sent' | 'skipped', number>> {
    return this.counted;
  }

  /**
   * Publishes stored audit rows to NATS in the background. Skips the rows if NATS is disconnected
   * or earlier rows are still being sent. Never throws or blocks.
   */
  take(rows: readonly StoredAuditEvent[]): void {
    if (rows.length === 0) return;
    if (this.isSending || !this.nats.connected) {
      this.counted.skipped += rows.length;
      return;
    }
    this.isSending = true;
    this.send(rows)
      .then(
        () => (this.counted.sent += rows.length),
        () => (this.counted.skipped += rows.length),
      )
      .finally(() => (this.isSending = false));
  }

  private async send(rows: readonly StoredAuditEvent[]): Promise<void> {
    const { node, connection, subjects } = this;
    for (const row of rows) {
      connection.publish(
        subjects.audit(node, row.kind),
        JSON.stringify({ node, ...formatAuditEvent(row) }),
      );
    }
    await connection.flush();
  }
}
