import { createHash } from 'node:crypto';
import { canonicalJson } from '@metad/foundation';
import type { AuditEvent, AuditKind, ChainedAuditEvent } from './audit-event.js';

/** An audit row's sequence number in its hash chain, counted from 1 without gaps, and its hash. */
export interface AuditChainLink {
  readonly place: number;
  readonly hash: string;
}

/**
 * Returns an audit row's hash: the hexadecimal SHA-256 of this JSON array.
 *
 *     [previous hash, node, place, at, kind, via, actor, provedBy, action, namespace, commandId,
 *      outcome, details with sorted keys]
 *
 * For the first row of a chain, the previous hash is the empty string.
 */
export function hashAuditEvent(
  node: string,
  place: number,
  before: string,
  event: AuditEvent,
): string {
  const { at, kind, via, actor, provedBy, action, namespace, commandId, outcome, details } = event;
  const about = [at, kind, via, actor, provedBy, action, namespace, commandId, outcome];
  const text = canonicalJson([before, node, place, ...about, details]);
  return createHash('sha256').update(text).digest('hex');
}

/**
 * Links one node's audit events into hash chains, one per kind of event. Each kind can therefore be
 * trimmed without leaving gaps in another, and nodes that share a table never wait for each other.
 */
export class AuditChain {
  private readonly newest: Map<AuditKind, AuditChainLink>;

  constructor(
    private readonly node: string,
    /** The last stored link of each kind's chain. */
    newest: Iterable<readonly [AuditKind, AuditChainLink]>,
  ) {
    this.newest = new Map(newest);
  }

  add(event: AuditEvent): ChainedAuditEvent {
    const before = this.newest.get(event.kind) ?? { place: 0, hash: '' };
    const place = before.place + 1;
    const link = { place, hash: hashAuditEvent(this.node, place, before.hash, event) };
    this.newest.set(event.kind, link);
    return { ...event, ...link };
  }
}

const TRIMMED = 'audit.trim';

/** Creates the marker event that records the last link deleted when a chain is trimmed. */
export const createTrimMarker = (
  kind: AuditKind,
  { place, hash }: AuditChainLink,
  at: number,
): AuditEvent => ({
  at,
  kind,
  via: 'node',
  actor: null,
  provedBy: null,
  action: TRIMMED,
  namespace: null,
  commandId: null,
  outcome: 'done',
  details: { place, hash },
});

/**
 * Returns the last deleted link if `event` is a trim marker, and otherwise null. A client cannot
 * forge a marker, because its request would be recorded as a rejection.
 */
export function parseTrimMarker({ action, outcome, details }: AuditEvent): AuditChainLink | null {
  if (action !== TRIMMED || outcome !== 'done') return null;
  return { place: Number(details['place']), hash: String(details['hash']) };
}
