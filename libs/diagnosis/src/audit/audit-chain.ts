import { createHash } from 'node:crypto';
import { canonicalJson, isObject } from '@metad/foundation';
import type { AuditEvent, AuditEventKind, ChainedAuditEvent } from './audit-event.js';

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
 * Links one node's audit events into hash chains. Each kind of event has its own chain, so old rows
 * of one kind can be deleted without breaking the other chains. Each node has its own chains, so
 * nodes that share the audit table never wait for each other.
 *
 * A flood of rejections thus cannot displace an operator's actions. Only a copy from the audit feed
 * exposes a chain that was rewritten as a whole.
 */
export class AuditChain {
  private readonly newest: Map<AuditEventKind, AuditChainLink>;

  constructor(
    private readonly node: string,
    /** The sequence number and hash of the newest stored row, for each kind of audit event. */
    newest: Iterable<readonly [AuditEventKind, AuditChainLink]>,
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

/**
 * Creates the audit event that records a deletion of old audit rows (a trim). It holds the sequence
 * number and hash of the newest deleted row, so that the remaining chain can be verified.
 */
export const createAuditLogTruncationEvent = (
  kind: AuditEventKind,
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
 * If `event` records a deletion of old audit rows, returns the sequence number and hash of the
 * newest deleted row. Otherwise returns null. A client cannot forge such an event: the event must
 * have the outcome `done`, and a client request with the same action name is always recorded with
 * an error code.
 */
export function parseAuditLogTruncationEvent({
  action,
  outcome,
  details,
}: AuditEvent): AuditChainLink | null {
  if (action !== TRIMMED || outcome !== 'done') return null;
  return { place: Number(details['place']), hash: String(details['hash']) };
}

const GAP = 'audit.gap';

/** The audit rows after `kept`, up to and including `lost`, that the database no longer has. */
export interface AuditGap {
  readonly kept: AuditChainLink;
  readonly lost: AuditChainLink;
}

/**
 * Creates the audit event that records missing rows. It follows the newest lost row in the chain,
 * so no sequence number is used twice.
 */
export const createAuditGapEvent = (
  kind: AuditEventKind,
  gap: AuditGap,
  cause: 'database-changed' | 'deleted',
  at: number,
): AuditEvent => ({
  ...createAuditLogTruncationEvent(kind, gap.lost, at),
  action: GAP,
  details: { ...gap, cause },
});

/** Returns the gap that `event` records, if a change of the database explains that gap. */
export function parseAuditGapEvent({ action, outcome, details }: AuditEvent): AuditGap | null {
  if (action !== GAP || outcome !== 'done') return null;
  const { kept, lost, cause } = details;
  if (cause !== 'database-changed' || !isLink(kept) || !isLink(lost)) return null;
  return kept.place < lost.place ? { kept, lost } : null;
}

const isLink = (value: unknown): value is AuditChainLink =>
  isObject(value) && Number.isInteger(value['place']) && typeof value['hash'] === 'string';
