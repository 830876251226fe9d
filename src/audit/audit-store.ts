import type {
  AuditEvent,
  AuditEventKind,
  StoredAuditEvent,
} from '@metad/diagnosis/audit/audit-event.js';

export interface AuditQuery {
  /** Selects rows with a lower ID than this one. Null starts at the newest row. */
  readonly before: number | null;
  readonly limit: number;
  readonly kind: AuditEventKind | null;
  /** Selects rows whose claimed actor or authenticated identity has this name. */
  readonly actor: string | null;
}

/** Persistent storage of limited size for audit events. */
export interface AuditStore {
  /**
   * Appends events to the audit log atomically. Returns all rows written, including any rows that
   * record the deletion of old audit rows. Rejects if the events cannot be stored now.
   */
  append(events: readonly AuditEvent[]): Promise<readonly StoredAuditEvent[]>;
  /** Returns the audit events that match the query, newest first. */
  list(query: AuditQuery): Promise<readonly StoredAuditEvent[]>;
  close(): Promise<void>;
}

/** Injection token for the `AuditStore`. */
export const AUDIT_STORE = Symbol('AuditStore');

/** Thrown for audit events that can never be stored. Retrying would block all later events. */
export class Unstorable extends Error {
  override readonly name = 'Unstorable';
}
