import type { AuditEvent, AuditEventKind } from '@metad/diagnosis/audit/audit-event.js';

export type DroppedEventCounts = Readonly<Record<AuditEventKind, number>>;

/**
 * The audit events that are waiting to be stored. When the queue is full, the oldest event is
 * dropped and counted. Rejected commands and requests, which any client can cause in bulk, are
 * dropped before admin operations, so a flood cannot erase what an operator did.
 */
export class AuditQueue {
  private acts: AuditEvent[] = [];
  private refusals: AuditEvent[] = [];
  private readonly dropped: Record<AuditEventKind, number> = {
    administration: 0,
    command: 0,
    access: 0,
  };

  constructor(private readonly eventsMax: number) {}

  get size(): number {
    return this.acts.length + this.refusals.length;
  }

  get drops(): DroppedEventCounts {
    return { ...this.dropped };
  }

  push(event: AuditEvent): void {
    (event.kind === 'administration' ? this.acts : this.refusals).push(event);
    this.shrink();
  }

  /** Removes and returns up to `max` events: admin operations first, each group oldest first. */
  take(max: number): AuditEvent[] {
    const acts = this.acts.splice(0, max);
    return [...acts, ...this.refusals.splice(0, max - acts.length)];
  }

  /** Puts audit events back at the front of the queue after an attempt to store them has failed. */
  putBack(events: readonly AuditEvent[]): void {
    this.acts.unshift(...events.filter(({ kind }) => kind === 'administration'));
    this.refusals.unshift(...events.filter(({ kind }) => kind !== 'administration'));
    this.shrink();
  }

  countDropped(events: readonly AuditEvent[]): void {
    for (const { kind } of events) this.dropped[kind] += 1;
  }

  private shrink(): void {
    const over = this.size - this.eventsMax;
    if (over <= 0) return;
    const refusals = this.refusals.splice(0, over);
    this.countDropped(refusals);
    this.countDropped(this.acts.splice(0, over - refusals.length));
  }
}
