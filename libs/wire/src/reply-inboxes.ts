import {
  ALL_NAMESPACES,
  INBOX_PREFIX,
  replyInboxPrefixForNamespace,
  hasNamespacePlaceholder,
  isInboxPrefixOfAllNamespaces,
} from '@metad/contract';
import type { WireConnection, WireMessage, NatsSubscription } from './wire-connection.js';

export interface ReplyInboxOptions {
  /**
   * Prefix of the NATS subjects on which the client receives replies. The client's NATS user needs
   * permission to subscribe to them. If the prefix ends with `.{namespace}`, the client substitutes
   * each request's namespace. Nodes can be configured to require such a prefix with
   * METAD_INBOX_PREFIX.
   *
   * A login for all namespaces has the prefix `_INBOX.{namespace}.<user>`, with which one
   * subscription to `_INBOX.*.<user>.…` receives the replies of every namespace.
   *
   * Default: the environment's `NATS_INBOX_PREFIX` if it has that form, or else `_INBOX.{namespace}`.
   */
  readonly inboxPrefix?: string;
  /** The namespace to use for requests that do not specify a namespace. Default `_all`. */
  readonly namespace?: string;
}

export type DeniedInboxListener = (subject: string, namespace: string) => void;

/** Other values of the variable configure only metactl, which may share the program's environment. */
export function defaultInboxPrefix(): string {
  const prefix = process.env['NATS_INBOX_PREFIX'] ?? '';
  return isInboxPrefixOfAllNamespaces(prefix) ? prefix : INBOX_PREFIX;
}

export interface Inbox {
  /** The namespace whose replies arrive here, or `*` for all. */
  readonly scope: string;
  readonly subscription: NatsSubscription;
  /** The number of messages whose replies are still expected. */
  unanswered: number;
}

/**
 * Maximum number of open NATS reply subscriptions. At the limit, the client closes the one that has
 * been idle the longest. If none is idle, requests wait.
 */
const openedMax = 1_024;

/**
 * Manages the subscriptions that receive replies: one for all namespaces, or one per namespace. A
 * prefix without `{namespace}` needs only one. Explicit renewals have subscriptions of their own.
 */
export class ReplyInboxes {
  private readonly opened = new Map<string, Inbox>();
  /** The inboxes that may be closed, least recently used first. */
  private readonly idle = new Set<Inbox>();
  /** Each parked request raises the limit, because it would keep other requests waiting for seconds. */
  private parked = 0;
  private readonly prefix: string;
  private readonly isOfAllNamespaces: boolean;
  private readonly namespace: string;
  /** The scope of the inbox for the client's own namespace and for partition leaders, which stays open. */
  private readonly homeScope: string;

  /**
   * `name` must be a single subject token that is unique on the broker. `onReply` receives each
   * reply with the last token of its subject.
   */
  constructor(
    private readonly connection: WireConnection,
    private readonly name: string,
    { inboxPrefix = INBOX_PREFIX, namespace = ALL_NAMESPACES }: ReplyInboxOptions,
    private readonly onReply: (token: string, message: WireMessage) => void,
    private readonly onDenied?: DeniedInboxListener,
  ) {
    this.prefix = inboxPrefix;
    this.isOfAllNamespaces = isInboxPrefixOfAllNamespaces(inboxPrefix);
    this.namespace = namespace;
    this.homeScope = this.isOfAllNamespaces ? '*' : namespace;
  }

  /** Returns the reply subject for a request to a namespace. */
  subjectOf(token: string, namespace: string = this.namespace): string {
    return `${replyInboxPrefixForNamespace(this.prefix, namespace)}.${this.name}.${token}`;
  }

  /** Returns true if the replies of a namespace arrive in the inbox for which no request waits. */
  isHome(namespace: string = this.namespace): boolean {
    return this.scopeOf(namespace) === this.homeScope;
  }

  /** Returns true if `acquire` would stay within the limit. */
  hasRoomFor(namespace: string): boolean {
    return !this.isFull || this.idle.size > 0 || this.opened.has(this.scopeOf(namespace));
  }

  /** Opens the inbox of a namespace if necessary, and keeps it open until `release` is called. */
  acquire(namespace: string = this.namespace, mayBeParked = false): Inbox {
    const scope = this.scopeOf(namespace);
    const inbox = this.opened.get(scope) ?? this.open(scope);
    if (mayBeParked) this.parked += 1;
    inbox.unanswered += 1;
    if (scope !== this.homeScope) this.idle.delete(inbox);
    return inbox;
  }

  release(inbox: Inbox, mayBeParked = false): void {
    const { scope } = inbox;
    if (mayBeParked) this.parked -= 1;
    inbox.unanswered -= 1;
    if (inbox.unanswered > 0 || scope === this.homeScope) return;
    if (this.opened.get(scope) === inbox) this.idle.add(inbox);
  }

  close(): void {
    if (this.connection.isClosed()) return;
    for (const { subscription } of this.opened.values()) subscription.unsubscribe();
  }

  private get isFull(): boolean {
    return this.opened.size >= openedMax + this.parked;
  }

  private scopeOf(namespace: string): string {
    // The wildcard matches one token, and metactl reveals secrets below `<namespace>.reveal`.
    if (this.isOfAllNamespaces) return namespace.includes('.') ? namespace : '*';
    return hasNamespacePlaceholder(this.prefix) ? namespace : this.homeScope;
  }

  private open(scope: string): Inbox {
    for (const oldest of this.idle) {
      if (!this.isFull) break;
      oldest.subscription.unsubscribe();
      this.forget(oldest.scope);
    }
    const subject = this.subjectOf('*', scope);
    const subscription = this.connection.subscribe(subject, {
      callback: (error, message) => {
        if (!error) return this.onReply(lastTokenOf(message.subject), message);
        // The broker denied the subscription. The next request subscribes again.
        this.forget(scope);
        this.onDenied?.(subject, scope);
      },
    });
    const inbox = { scope, subscription, unanswered: 0 };
    this.opened.set(scope, inbox);
    return inbox;
  }

  private forget(scope: string): void {
    const inbox = this.opened.get(scope);
    if (inbox !== undefined) this.idle.delete(inbox);
    this.opened.delete(scope);
  }
}

const lastTokenOf = (subject: string): string => subject.slice(subject.lastIndexOf('.') + 1);
