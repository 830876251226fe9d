import { randomBytes } from 'node:crypto';
import { replyInboxPrefixForNamespace, hasNamespacePlaceholder } from '@metad/contract';

/** Takes the place of the namespace in the nodes' inboxes. No namespace can have this name. */
export const NODE_INBOX_TOKEN = '$node';

/** Prefix of the NATS inboxes on which nodes receive replies. */
export const NODE_INBOX_PREFIX = `_INBOX.${NODE_INBOX_TOKEN}`;

/**
 * Returns a random NATS inbox prefix on which a node receives replies. The prefix cannot be
 * guessed, so only recipients of the node's requests can reply to it.
 */
export const createNodeInboxPrefix = (): string =>
  `${NODE_INBOX_PREFIX}.${randomBytes(16).toString('hex')}`;

const INBOX = /^_INBOX[A-Za-z0-9_-]{0,64}\.[^\s*>]{1,200}$/;
/**
 * Matches the reply subject that the broker substitutes when a request comes from another NATS
 * account through a service import.
 */
const IMPORTED = /^_R_\.[^\s*>]{1,200}$/;
const BELOW = /^\.[^\s*>]{1,200}$/;

const isBelow = (subject: string, prefix: string): boolean =>
  subject.startsWith(prefix) && BELOW.test(subject.slice(prefix.length));

/**
 * Decides to which subjects a node may send replies and events. NATS checks who may publish a
 * request, but not its reply subject. Without this check, a client could make the node publish to
 * any subject with the node's permissions, or forge a reply to another node's inbox.
 *
 * A request that breaks the policy is ignored and times out, which is why a reply prefix per
 * namespace is not required by default.
 */
export class ReplySubjectPolicy {
  /**
   * True if each namespace has its own NATS inbox prefix. A client must then use the prefix of the
   * namespace that its request addresses.
   */
  readonly areByNamespace: boolean;
  /** The inbox prefix that is allowed in addition to `_INBOX…`, or null if there is none. */
  private readonly common: string | null;

  /** `prefix` is the value of METAD_INBOX_PREFIX, or null if it is not set. */
  constructor(prefix: string | null) {
    this.areByNamespace = prefix !== null && hasNamespacePlaceholder(prefix);
    this.common = prefix && replyInboxPrefixForNamespace(prefix, null);
  }

  /**
   * Returns true if a client may receive events on `subject`. `namespace` is null for a request
   * without a namespace.
   */
  isClientInbox(subject: string, namespace: string | null): boolean {
    const { common, areByNamespace } = this;
    if (subject.startsWith(`${NODE_INBOX_PREFIX}.`)) return false;
    if (areByNamespace && namespace !== null) return isBelow(subject, `${common}.${namespace}`);
    return INBOX.test(subject) || (common !== null && isBelow(subject, common));
  }

  /** Returns true if a reply to a client may be sent to the subject `reply`. */
  isAnswerable(reply: string, namespace: string | null): boolean {
    return this.isClientInbox(reply, namespace) || IMPORTED.test(reply);
  }

  /** Returns true if `reply` is a valid reply subject for either a client or another node. */
  isAnswerableToNodes(reply: string): boolean {
    return INBOX.test(reply) || this.isAnswerable(reply, null);
  }

  /** Describes the allowed inbox subjects, for use in error and log messages. */
  describeAllowed(namespace: string): string {
    if (this.areByNamespace) return `${this.common}.${namespace}.…`;
    return this.common === null ? '_INBOX.…' : `_INBOX.… or ${this.common}.…`;
  }
}
