import { shown, type AuditKind, type StoredAuditEvent } from './audit-event.js';

/** The broker, as far as the feed needs it. */
export interface AuditBroker {
  readonly isConnected: () => boolean;
  readonly publish: (kind: AuditKind, text: string) => void;
  /** Resolves once the broker has everything that was published before. */
  readonly flush: () => Promise<void>;
}

/**
 * Publishes each row as JSON as soon as it is stored. One batch is under way at a time,
 * so a slow broker costs no memory: rows that are stored meanwhile, or while the broker is
 * unreachable, are not sent. They are counted, and the gap in their places tells the receiver which
 * rows to read from the node.
 */
export class AuditFeed {
  private isSending = false;
  private counted = { sent: 0, skipped: 0 };

  constructor(
    private readonly node: string,
    private readonly broker: AuditBroker,
  ) {}

  get counts(): Readonly<Record<'sent' | 'skipped', number>> {
    return this.counted;
  }

  /** Never throws and never waits. */
  take(rows: readonly StoredAuditEvent[]): void {
    if (rows.length === 0) return;
    if (this.isSending || !this.broker.isConnected()) {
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
    const { node, broker } = this;
    for (const row of rows) {
      broker.publish(row.kind, JSON.stringify({ node, ...shown(row) }));
    }
    await broker.flush();
  }
}
