import { createHash } from 'node:crypto';
import { canonicalJson } from '@metad/foundation';
import type { AuditEvent, AuditKind, ChainedAuditEvent } from './audit-event.js';

/** A row's place in its chain, from 1 on without a gap, and its hash. */
export interface Link {
  readonly place: number;
  readonly hash: string;
}

/**
 * SHA-256 in hexadecimal of what the row says and of the hash of the row before it, as JSON:
 *
 *     [hash before, node, place, at, kind, via, actor, provedBy, action, namespace, commandId,
 *      outcome, details with sorted keys]
 *
 * The first row of a chain has an empty text before it.
 */
export function hashOf(node: string, place: number, before: string, event: AuditEvent): string {
  const { at, kind, via, actor, provedBy, action, namespace, commandId, outcome, details } = event;
  const about = [at, kind, via, actor, provedBy, action, namespace, commandId, outcome];
  const text = canonicalJson([before, node, place, ...about, details]);
  return createHash('sha256').update(text).digest('hex');
}

/**
 * Chains the events of one node, each kind by itself: so each can lose its oldest rows without a
 * gap in another, and nodes that write to one table need not wait for each other.
 */
export class AuditChain {
  private readonly newest: Map<AuditKind, Link>;

  constructor(
    private readonly node: string,
    /** The newest stored row of each kind. */
    newest: Iterable<readonly [AuditKind, Link]>,
  ) {
    this.newest = new Map(newest);
  }

  add(event: AuditEvent): ChainedAuditEvent {
    const before = this.newest.get(event.kind) ?? { place: 0, hash: '' };
    const place = before.place + 1;
    const link = { place, hash: hashOf(this.node, place, before.hash, event) };
    this.newest.set(event.kind, link);
    return { ...event, ...link };
  }
}

const TRIMMED = 'audit.trim';

/** Written before the oldest rows of a kind go: what is kept begins behind `last`. */
export const trimmed = (kind: AuditKind, { place, hash }: Link, at: number): AuditEvent => ({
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

/** The last row that went, if `event` tells of that. No caller can make one: those are refusals. */
export function trimmedUpTo({ action, outcome, details }: AuditEvent): Link | null {
  if (action !== TRIMMED || outcome !== 'done') return null;
  return { place: Number(details['place']), hash: String(details['hash']) };
}
