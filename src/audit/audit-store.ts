import type { AuditEvent, AuditKind, StoredAuditEvent } from './audit-event.js';

export interface AuditQuery {
  /** Rows older than this id; null: from the newest. */
  readonly before: number | null;
  readonly limit: number;
  readonly kind: AuditKind | null;
  /** As claimed, or as proved. */
  readonly actor: string | null;
}

/** Where audited events are kept, boundedly. */
export interface AuditStore {
  /**
   * Stores them at the end of their chains, all or none, and returns all rows that it wrote: where
   * old ones went, one tells of that. Rejects when they cannot be stored now.
   */
  append(events: readonly AuditEvent[]): Promise<readonly StoredAuditEvent[]>;
  /** Newest first. */
  list(query: AuditQuery): Promise<readonly StoredAuditEvent[]>;
  close(): Promise<void>;
}

/** Injection token for the `AuditStore`. */
export const AUDIT_STORE = Symbol('AuditStore');

/** They can never be stored: trying again would hold up everything behind them. */
export class Unstorable extends Error {
  override readonly name = 'Unstorable';
}
