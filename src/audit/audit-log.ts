import { Inject, Injectable, Optional } from '@nestjs/common';
import { backoffMs, type Clock } from '@metad/foundation';
import type { Logger } from '../common/logger.js';
import { CLOCK, LOGGER } from '../common/tokens.js';
import {
  sanitizeAuditEvent,
  type AuditEvent,
  type AuditEventKind,
  type StoredAuditEvent,
} from '@metad/diagnosis/audit/audit-event.js';
import { AuditQueue, type DroppedEventCounts } from './audit-queue.js';
import { AUDIT_STORE, Unstorable, type AuditQuery, type AuditStore } from './audit-store.js';

const defaultQueueMax = 4_096;
/** Maximum rows per batch. With the pause between batches, at most 1,000 are stored per second. */
const batchMax = 500;
const pauseMs = 500;
const pauseMsMax = 10_000;
/**
 * Number of consecutive failures to store audit events before a warning is logged. A few failures
 * are normal at the first start, when the audit table does not exist yet.
 */
const quietFailures = 2;

/**
 * Records who did what, when, and with which outcome.
 *
 * Invariants:
 * - Recording never blocks and never fails. Events are queued and stored in the background.
 * - If the queue overflows, the oldest events are dropped and counted.
 *
 * Writing the audit through Raft would let rejected callers fill the log, and writing it before the
 * reply would make requests depend on the database. A crash therefore loses the last rows.
 */
@Injectable()
export class AuditLog {
  private readonly queue: AuditQueue;
  private readonly recorded: Record<AuditEventKind, number> = {
    administration: 0,
    command: 0,
    access: 0,
  };
  private storing: Promise<void> | null = null;
  private isTimed = false;
  private failures = 0;
  private stopped = false;
  private storedListener: ((rows: readonly StoredAuditEvent[]) => void) | null = null;

  constructor(
    @Inject(AUDIT_STORE) private readonly store: AuditStore,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
    @Optional() queueMax: number = defaultQueueMax,
  ) {
    this.queue = new AuditQueue(queueMax);
  }

  /** Sets the listener for rows that have just been stored, oldest first. It must not throw. */
  onStored(listener: (rows: readonly StoredAuditEvent[]) => void): void {
    this.storedListener = listener;
  }

  record(event: Omit<AuditEvent, 'at'>): void {
    this.recorded[event.kind] += 1;
    this.queue.push(sanitizeAuditEvent({ ...event, at: this.clock.now() }));
    this.storeLater(pauseMs);
  }

  /**
   * Returns the audit events that match the query. First stores one batch of queued events, so that
   * recent events are included. Rejects if the store is unavailable.
   */
  async list(query: AuditQuery): Promise<readonly StoredAuditEvent[]> {
    await this.storeOnce();
    return this.store.list(query);
  }

  get counts(): Readonly<Record<AuditEventKind, number>> {
    return { ...this.recorded };
  }

  get drops(): DroppedEventCounts {
    return this.queue.drops;
  }

  get waiting(): number {
    return this.queue.size;
  }

  /**
   * Writes the queued audit events to the store, and then closes the store. Gives up on the
   * remaining events if a write fails.
   */
  async stop(): Promise<void> {
    this.stopped = true;
    let before = Number.POSITIVE_INFINITY;
    while (this.queue.size > 0 && this.queue.size < before) {
      before = this.queue.size;
      await this.storeOnce();
    }
    await this.store.close();
  }

  private storeLater(delayMs: number): void {
    if (this.isTimed || this.stopped) return;
    this.isTimed = true;
    this.clock.after(delayMs, () => {
      this.isTimed = false;
      void this.storeOnce().then(() => {
        if (this.queue.size > 0) this.storeLater(this.pause());
      });
    });
  }

  private pause(): number {
    return backoffMs({ baseMs: pauseMs, capMs: pauseMsMax }, this.failures);
  }

  /** Stores one batch, or waits for the batch already in progress. Never rejects. */
  private storeOnce(): Promise<void> {
    this.storing ??= this.storeBatch().finally(() => (this.storing = null));
    return this.storing;
  }

  private async storeBatch(): Promise<void> {
    const batch = this.queue.take(batchMax);
    if (batch.length === 0) return;
    try {
      const rows = await this.store.append(batch);
      this.failures = 0;
      this.storedListener?.(rows);
    } catch (error) {
      if (error instanceof Unstorable) this.queue.countDropped(batch);
      else this.queue.putBack(batch);
      if (this.failures === quietFailures) {
        this.logger.warn({ stage: 'audit', err: error }, 'failed to store audit events');
      }
      this.failures += 1;
    }
  }
}
