import { isObject, parseJson } from '@metad/foundation';
import { detachText } from '../detach-text.js';

/**
 * The kinds of audit event.
 * - `administration`: admin operations that change something, whether they succeeded or not.
 * - `command`: commands that were rejected.
 * - `access`: HTTP requests that the access checks rejected.
 */
export const AUDIT_EVENT_KINDS = ['administration', 'command', 'access'] as const;
export type AuditEventKind = (typeof AUDIT_EVENT_KINDS)[number];

export interface AuditEvent {
  /** The time of the event in milliseconds since the epoch, by this node's clock. */
  readonly at: number;
  readonly kind: AuditEventKind;
  readonly via: 'nats' | 'http' | 'node';
  /** The name that the caller gave for itself. It is not authenticated. */
  readonly actor: string | null;
  /** The caller's authenticated identity, such as `token:billing`. */
  readonly provedBy: string | null;
  /**
   * The attempted operation, such as `projection.rebuild`, `AssignResource` or `POST /api/v1/…`.
   */
  readonly action: string;
  readonly namespace: string | null;
  readonly commandId: string | null;
  /** The result: `done` on success, and otherwise the error code. */
  readonly outcome: string;
  readonly details: Readonly<Record<string, unknown>>;
}

export interface ChainedAuditEvent extends AuditEvent {
  /**
   * The audit row's sequence number in its hash chain. There is one chain per node and kind of
   * event. Numbers start at 1 and have no gaps.
   */
  readonly place: number;
  /** The hash of the row's contents and of the previous row's hash. */
  readonly hash: string;
}

export interface StoredAuditEvent extends AuditEvent {
  /** The row's ID, which increases with every row that a node stores. */
  readonly id: number;
  /**
   * The audit row's sequence number in its hash chain. This field and `hash` are null in rows that
   * older releases wrote.
   */
  readonly place: number | null;
  readonly hash: string | null;
}

/** Formats an audit event for clients, with its time in ISO 8601. */
export const formatAuditEvent = (event: StoredAuditEvent) => ({
  ...event,
  at: new Date(event.at).toISOString(),
});

const textCharsMax = 256;
const detailsCharsMax = 4_096;
// Matches control characters and lone surrogates, which log lines and JSON columns cannot hold.
const unstorable = /[\p{Cc}\p{Cs}]/gu;

const storable = (text: string): string => text.replace(unstorable, '\u{fffd}');

/** Truncates a client's string and replaces its control characters, so that it can be stored. */
const auditText = (text: string, charsMax = textCharsMax): string =>
  storable(detachText(text.slice(0, charsMax)));

/** Returns the event with all client-supplied fields truncated and made safe to store. */
export function sanitizeAuditEvent(event: AuditEvent): AuditEvent {
  return {
    ...event,
    actor: event.actor === null ? null : auditText(event.actor),
    action: auditText(event.action),
    namespace: event.namespace === null ? null : auditText(event.namespace),
    commandId: event.commandId === null ? null : auditText(event.commandId),
    details: boundedDetails(event.details),
  };
}

function boundedDetails(details: AuditEvent['details']): AuditEvent['details'] {
  const json = JSON.stringify(details, (_key, value: unknown) => cleaned(value));
  if (json.length <= detailsCharsMax) return parseJson(json) as AuditEvent['details'];
  return { shortened: auditText(json, detailsCharsMax / 2) };
}

function cleaned(value: unknown): unknown {
  if (typeof value === 'string') return storable(value);
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [storable(key), each]));
}
