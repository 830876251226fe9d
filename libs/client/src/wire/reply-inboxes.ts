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

interface Inbox {
  readonly subscription: NatsSubscription;
}

/**
 * Maximum number of open NATS reply subscriptions. At the limit, the client closes the least
 * recently used subscription, and subscribes again when a request needs it.
 */
const openedMax = 1_024;

/** Manages the subscriptions that receive replies: one wildcard inbox, or one per namespace. */
export class ReplyInboxes {
  /** Open inboxes by namespace, least recently used first. */
  private readonly opened = new Map<string, Inbox>();
  private readonly prefix: string;
  private readonly namespace: string;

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
    this.namespace = namespace;
  }

  /** Returns the reply subject for a request, opening the inbox if necessary. */
  subjectOf(token: string, about: string = this.namespace): string {
    const { opened } = this;
    const namespace = this.scopeOf(about);
    const inbox = opened.get(namespace) ?? this.open(namespace);
    if (opened.size > 1) {
      opened.delete(namespace);
      opened.set(namespace, inbox);
    }
    return this.subjectIn(about, token);
  }

  /** Returns the namespace of the subscription that receives the replies about a namespace. */
  private scopeOf(about: string): string {
    // The wildcard matches one token, and metactl reveals secrets below `<namespace>.reveal`.
    if (isInboxPrefixOfAllNamespaces(this.prefix)) return about.includes('.') ? about : '*';
    return hasNamespacePlaceholder(this.prefix) ? about : this.namespace;
  }

  private subjectIn(namespace: string, token: string): string {
    return `${replyInboxPrefixForNamespace(this.prefix, namespace)}.${this.name}.${token}`;
  }

  close(): void {
    if (this.connection.isClosed()) return;
    for (const { subscription } of this.opened.values()) subscription.unsubscribe();
  }

  private open(namespace: string): Inbox {
    const [oldest] = this.opened;
    if (oldest !== undefined && this.opened.size >= openedMax) {
      oldest[1].subscription.unsubscribe();
      this.opened.delete(oldest[0]);
    }
    const subject = this.subjectIn(namespace, '*');
    const subscription = this.connection.subscribe(subject, {
      callback: (error, message) => {
        if (!error) return this.onReply(lastTokenOf(message.subject), message);
        // The broker denied the subscription. The next request subscribes again.
        this.opened.delete(namespace);
        this.onDenied?.(subject, namespace);
      },
    });
    const inbox = { subscription };
    this.opened.set(namespace, inbox);
    return inbox;
  }
}

const lastTokenOf = (subject: string): string => subject.slice(subject.lastIndexOf('.') + 1);
