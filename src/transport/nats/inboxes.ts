import { randomBytes } from 'node:crypto';
import { inboxPrefixOf, isByNamespace } from '@metad/contract';

/** Where nodes are answered. No namespace can have this name. */
export const NODE_INBOXES = '_INBOX.$node';

/** An inbox of a node's own, known only to those that the node asks. */
export const newNodeInbox = (): string => `${NODE_INBOXES}.${randomBytes(16).toString('hex')}`;

const INBOX = /^_INBOX[A-Za-z0-9_-]{0,64}\.[^\s*>]{1,200}$/;
/** The broker puts it in an inbox's place when a request comes from an account that imports us. */
const IMPORTED = /^_R_\.[^\s*>]{1,200}$/;
const BELOW = /^\.[^\s*>]{1,200}$/;

const isBelow = (subject: string, prefix: string): boolean =>
  subject.startsWith(prefix) && BELOW.test(subject.slice(prefix.length));

/**
 * Where a node sends answers and events. NATS checks who may publish a request, not where its reply
 * goes: an answer to any other subject would let a client speak with this node's permissions, and
 * one to an inbox of a node, with its voice.
 */
export class Inboxes {
  /** Clients are answered below a prefix of the namespace that they ask about, and only there. */
  readonly areByNamespace: boolean;
  /** Where inboxes lie besides `_INBOX…`; null for nowhere. */
  private readonly common: string | null;

  /** `prefix`: what METAD_INBOX_PREFIX says. */
  constructor(prefix: string | null) {
    this.areByNamespace = prefix !== null && isByNamespace(prefix);
    this.common = prefix && inboxPrefixOf(prefix, null);
  }

  /** Whether a client may have events sent there. `namespace` is null for what is about none. */
  isOfClient(subject: string, namespace: string | null): boolean {
    const { common, areByNamespace } = this;
    if (subject.startsWith(`${NODE_INBOXES}.`)) return false;
    if (areByNamespace && namespace !== null) return isBelow(subject, `${common}.${namespace}`);
    return INBOX.test(subject) || (common !== null && isBelow(subject, common));
  }

  /** Whether a client may be answered there. */
  isAnswerable(reply: string, namespace: string | null): boolean {
    return this.isOfClient(reply, namespace) || IMPORTED.test(reply);
  }

  /** The same on subjects on which nodes ask, too. */
  isAnswerableToNodes(reply: string): boolean {
    return INBOX.test(reply) || this.isAnswerable(reply, null);
  }

  /** In words, for who named another place. */
  placesOf(namespace: string): string {
    if (this.areByNamespace) return `${this.common}.${namespace}.…`;
    return this.common === null ? '_INBOX.…' : `_INBOX.… or ${this.common}.…`;
  }
}
